/**
 * Tests both ways of building the container image: the build that needs no container engine, and the equivalent
 * Dockerfile.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it, test } from 'node:test';
import { TestCa, waitUntil } from '@quorate/testkit';
import { freePorts } from '@quorate/testkit/processes/free-ports';
import { packedArchive, run } from '../package/application.js';
import { DEPLOY, ROOT, Tool, toolFor } from './tools.js';

const DOCKERFILE = readFileSync(path.join(DEPLOY, 'Dockerfile'), 'utf8');
const IMAGE_TOOL = path.join(ROOT, 'tools', 'dist', 'image.js');
const PKI = '/etc/kubernetes/pki/etcd';
const PROBES = ['/livez', '/readyz', '/health?exclude=NOSPACE&serializable=true', '/health?serializable=false'];

interface Descriptor {
  readonly digest: string;
  readonly size: number;
}

interface ImageConfig {
  readonly config: {
    readonly User?: string;
    readonly WorkingDir: string;
    readonly Env: readonly string[];
    readonly Entrypoint: readonly string[];
    readonly Cmd: readonly string[];
    readonly StopSignal: string;
    readonly ExposedPorts: Readonly<Record<string, object>>;
    readonly Volumes?: Readonly<Record<string, object>>;
  };
}

/** The command of kubeadm's static pod. kubeadm writes the last four flags in pairs, by etcd's version. */
function kubeadmCommand([client, peer, probes]: readonly number[]): readonly string[] {
  return [
    'etcd',
    `--advertise-client-urls=https://127.0.0.1:${client}`,
    `--cert-file=${PKI}/server.crt`,
    '--client-cert-auth=true',
    '--data-dir=/var/lib/etcd',
    `--initial-advertise-peer-urls=https://127.0.0.1:${peer}`,
    `--initial-cluster=cp1=https://127.0.0.1:${peer}`,
    `--key-file=${PKI}/server.key`,
    `--listen-client-urls=https://127.0.0.1:${client}`,
    `--listen-metrics-urls=http://127.0.0.1:${probes}`,
    `--listen-peer-urls=https://127.0.0.1:${peer}`,
    '--name=cp1',
    `--peer-cert-file=${PKI}/peer.crt`,
    '--peer-client-cert-auth=true',
    `--peer-key-file=${PKI}/peer.key`,
    `--peer-trusted-ca-file=${PKI}/ca.crt`,
    '--snapshot-count=10000',
    `--trusted-ca-file=${PKI}/ca.crt`,
    '--experimental-initial-corrupt-check=true',
    '--experimental-watch-progress-notify-interval=5s',
    '--feature-gates=InitialCorruptCheck=true',
    '--watch-progress-notify-interval=5s',
  ];
}

/** Checks that each package under `home` has the lockfile's version, and that all the product's dependencies load. */
async function assertLocked(home: string): Promise<void> {
  const { packages } = JSON.parse(readFileSync(path.join(ROOT, 'package-lock.json'), 'utf8')) as {
    readonly packages: Readonly<Record<string, { readonly version: string; readonly dependencies?: object }>>;
  };
  for (const file of readdirSync(home, { recursive: true, encoding: 'utf8' })) {
    if (!/node_modules\/(?:@[^/]+\/)?[^/]+\/package\.json$/.test(file)) continue;
    const { version } = JSON.parse(readFileSync(path.join(home, file), 'utf8')) as { readonly version: string };
    assert.equal(version, packages[path.dirname(file)]?.version, file);
  }
  const names = [...Object.keys(packages['']?.dependencies ?? {}), '@aws-sdk/credential-provider-node'];
  await run(process.execPath, ['-e', names.map((name) => `import('${name}');`).join('')], home);
}

test('the Dockerfile passes hadolint', async (t) => {
  await toolFor(t, 'hadolint')?.run(path.join(DEPLOY, 'Dockerfile'));
});

describe('container images', { skip: process.platform !== 'linux' && 'they are made on Linux' }, () => {
  /** The stages of the Dockerfile that are images. */
  const stages = ['quorate', 'etcd'] as const;
  type Stage = (typeof stages)[number];
  let folder = '';
  const archives = { quorate: '', etcd: '' };
  const inLayout = (stage: Stage, file: string): string => path.join(folder, stage, file);
  before(async () => {
    folder = mkdtempSync(path.join(tmpdir(), 'quorate-image-test-'));
    archives.quorate = (await new Tool(process.execPath).run(IMAGE_TOOL, '--fast', '--any-node')).trim();
    archives.etcd = archives.quorate.replace(/quorate(?=[^/]*$)/, 'quorate-etcd');
    for (const stage of stages) {
      await new Tool('mkdir').run(inLayout(stage, ''));
      await new Tool('tar').run('-xf', archives[stage], '-C', inLayout(stage, ''));
    }
  });
  after(() => rmSync(folder, { recursive: true, force: true }));

  function blob(stage: Stage, { digest, size }: Descriptor): unknown {
    const bytes = readFileSync(inLayout(stage, `blobs/${digest.replace(':', '/')}`));
    assert.equal(`sha256:${createHash('sha256').update(bytes).digest('hex')}`, digest);
    assert.equal(bytes.length, size);
    return JSON.parse(bytes.toString());
  }

  function config(stage: Stage): ImageConfig['config'] {
    const index = JSON.parse(readFileSync(inLayout(stage, 'index.json'), 'utf8')) as {
      readonly manifests: readonly Descriptor[];
    };
    const [manifest] = index.manifests;
    assert.ok(manifest !== undefined);
    return (blob(stage, (blob(stage, manifest) as { readonly config: Descriptor }).config) as ImageConfig).config;
  }

  /** Returns the image's root directory. */
  async function unpack(stage: Stage): Promise<string> {
    const root = inLayout(stage, 'root');
    await new Tool('mkdir').run('-p', root);
    const images = JSON.parse(readFileSync(inLayout(stage, 'manifest.json'), 'utf8')) as readonly {
      readonly Layers: readonly string[];
    }[];
    for (const layer of images[0]?.Layers ?? []) await new Tool('tar').run('-xzf', inLayout(stage, layer), '-C', root);
    return root;
  }

  for (const stage of stages) {
    it(`the ${stage} image has the fully qualified name that containerd expects`, () => {
      const [forDocker, index] = ['manifest.json', 'index.json'].map((name): unknown =>
        JSON.parse(readFileSync(inLayout(stage, name), 'utf8')),
      );
      const [{ RepoTags }] = forDocker as [{ RepoTags: [string] }];
      const { manifests } = index as { manifests: [{ annotations: Record<string, string> }] };
      assert.equal(manifests[0].annotations['io.containerd.image.name'], `docker.io/library/${RepoTags[0]}`);
    });

    it(`the configuration of the ${stage} image matches the Dockerfile`, () => {
      const made = config(stage);
      const text = DOCKERFILE.split(/^FROM /m).find((one) => one.startsWith(`programs AS ${stage}\n`)) ?? '';
      const said = (instruction: string): string | undefined =>
        new RegExp(`^${instruction} (.*)$`, 'm').exec(text)?.[1];
      assert.equal(made.User, said('USER'));
      assert.deepEqual(made.Entrypoint, JSON.parse(said('ENTRYPOINT') ?? ''));
      assert.deepEqual(made.Cmd, JSON.parse(said('CMD') ?? ''));
      assert.equal(made.StopSignal, said('STOPSIGNAL'));
      assert.equal(made.WorkingDir, said('WORKDIR'));
      assert.equal(Object.keys(made.Volumes ?? {}).join(' '), said('VOLUME') ?? '');
      assert.deepEqual(
        Object.keys(made.ExposedPorts),
        said('EXPOSE')
          ?.split(' ')
          .map((port) => `${port}/tcp`),
      );
      const env = [...text.matchAll(/^(?:ENV| {3}) ([A-Z_]+=\S+)(?: \\)?$/gm)].map(([, one = '']) => one);
      assert.deepEqual(
        made.Env.filter((one) => !one.startsWith('PATH=')),
        env,
      );
    });
  }

  it('"make image" installs the dependency versions from the lockfile', async () => {
    await assertLocked(path.join(await unpack('quorate'), 'opt', 'quorate'));
  });

  it('the Dockerfile installs the dependency versions from the lockfile', async () => {
    const source = mkdtempSync(path.join(folder, 'source-'));
    symlinkSync(path.join(ROOT, 'tools'), path.join(source, 'tools'));
    symlinkSync(path.dirname(await packedArchive()), path.join(source, 'archives'));
    const [, command = ''] = /^RUN make package \\\n && (.*)$/m.exec(DOCKERFILE) ?? assert.fail('no build command');
    const [, copied = ''] = /^COPY --from=build (\S+) \/opt\/quorate$/m.exec(DOCKERFILE) ?? assert.fail('no copy');
    await run('sh', ['-c', command.replaceAll(' /', ' ./')], source);
    const home = path.join(source, copied);
    await assertLocked(home);
    for (const name of ['quorate.js', 'quorate-etcd.js']) {
      assert.match(await run(path.join(home, 'dist', 'programs', name), ['--version'], home), /\d+\.\d+\.\d+/);
    }
  });

  it('the image build rejects an end-of-life Node.js version', async () => {
    const old = "data:text/javascript,Object.defineProperty(process.versions,'node',{value:'20.19.0'})";
    const made = new Tool(process.execPath).run('--import', old, IMAGE_TOOL);
    await assert.rejects(made, /Node\.js 20\.19\.0, which reached its end of life on 2026-04-30\.\n.*make image NODE=/);
  });

  it('skopeo can read the images as both OCI and Docker archives', async (t) => {
    const skopeo = toolFor(t, 'skopeo');
    for (const archive of Object.values(archives)) {
      for (const kind of ['oci-archive', 'docker-archive']) await skopeo?.run('inspect', `${kind}:${archive}`);
    }
  });

  it('quorate runs as a non-root user', async (t) => {
    if (process.getuid?.() !== 0) return t.skip('chroot is for root');
    const file = toolFor(t, 'chroot')?.file;
    if (file === undefined) return;
    // The image lacks the files that the test's NODE_OPTIONS names.
    const chroot = (...words: string[]): Promise<string> => run(file, words, folder, { NODE_OPTIONS: undefined });
    const { User: user, Entrypoint: entrypoint } = config('quorate');
    assert.equal(user, '65532:65532');
    const said = await chroot(`--userspec=${user}`, await unpack('quorate'), ...entrypoint, '--version');
    assert.match(said, /^\d+\.\d+\.\d+\n$/);
    const load =
      "require('/opt/quorate/dist/programs/import-optional.cjs')('@aws-sdk/credential-provider-node').then((sdk) => console.log(typeof sdk.defaultProvider))";
    assert.equal(await chroot(inLayout('quorate', 'root'), '/usr/local/bin/node', '-e', load), 'function\n');
  });

  it("the command and health probes from kubeadm's etcd manifest work with the image", async (t) => {
    if (process.getuid?.() !== 0) return t.skip('chroot is for root');
    const chroot = toolFor(t, 'chroot');
    if (chroot === undefined) return;
    const root = await unpack('etcd');
    const ca = new TestCa(t);
    cpSync(ca.caFile, path.join(root, PKI, 'ca.crt'));
    for (const name of ['server', 'peer']) {
      const { cert, key } = ca.issue(name, 'server');
      writeFileSync(path.join(root, PKI, `${name}.crt`), cert);
      writeFileSync(path.join(root, PKI, `${name}.key`), key, { mode: 0o600 });
    }
    const ports = await freePorts(3);
    const { User: user = '0:0', Env: variables } = config('etcd');
    const env = Object.fromEntries(variables.map((one) => one.split('=')));
    const member = spawn(chroot.file, [`--userspec=${user}`, root, ...kubeadmCommand(ports)], { env });
    const ended = once(member, 'close');
    t.after(() => member.kill('SIGKILL'));
    let log = '';
    for (const output of [member.stdout, member.stderr]) output.on('data', (bytes) => (log += bytes));
    for (const probe of PROBES) {
      await waitUntil(() => {
        assert.equal(member.exitCode, null, log);
        return fetch(`http://127.0.0.1:${ports[2]}${probe}`).then(
          ({ ok }) => ok,
          () => false,
        );
      });
    }
    member.kill('SIGTERM');
    assert.deepEqual(await ended, [0, null], log);
  });
});
