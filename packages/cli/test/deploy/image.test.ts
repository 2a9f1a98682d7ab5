/** Tests both ways of building the container image: the build that needs no container engine, and the equivalent Dockerfile. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it, test } from 'node:test';
import { DEPLOY, ROOT, Tool, toolFor } from './tools.js';

const DOCKERFILE = readFileSync(path.join(DEPLOY, 'Dockerfile'), 'utf8');
const IMAGE_TOOL = path.join(ROOT, 'tools', 'dist', 'image.js');

interface Descriptor {
  readonly digest: string;
  readonly size: number;
}

interface ImageConfig {
  readonly config: {
    readonly User: string;
    readonly Env: readonly string[];
    readonly Entrypoint: readonly string[];
    readonly Cmd: readonly string[];
    readonly StopSignal: string;
    readonly ExposedPorts: Readonly<Record<string, object>>;
    readonly Volumes: Readonly<Record<string, object>>;
  };
}

test('hadolint finds nothing in the Dockerfile', async (t) => {
  await toolFor(t, 'hadolint')?.run(path.join(DEPLOY, 'Dockerfile'));
});

describe('the image', { skip: process.platform !== 'linux' && 'it is made on Linux' }, () => {
  let folder = '';
  let archive = '';
  const layout = (): string => path.join(folder, 'layout');
  before(async () => {
    folder = mkdtempSync(path.join(tmpdir(), 'quorate-image-test-'));
    archive = (await new Tool(process.execPath).run(IMAGE_TOOL, '--fast', '--any-node')).trim();
    await new Tool('mkdir').run(layout());
    await new Tool('tar').run('-xf', archive, '-C', layout());
  });
  after(() => rmSync(folder, { recursive: true, force: true }));

  function blob({ digest, size }: Descriptor): unknown {
    const bytes = readFileSync(path.join(layout(), 'blobs', ...digest.split(':')));
    assert.equal(`sha256:${createHash('sha256').update(bytes).digest('hex')}`, digest);
    assert.equal(bytes.length, size);
    return JSON.parse(bytes.toString());
  }

  function config(): ImageConfig {
    const index = JSON.parse(readFileSync(path.join(layout(), 'index.json'), 'utf8')) as {
      readonly manifests: readonly Descriptor[];
    };
    const [manifest] = index.manifests;
    assert.ok(manifest !== undefined);
    return blob((blob(manifest) as { readonly config: Descriptor }).config) as ImageConfig;
  }

  it('has the settings of the Dockerfile', () => {
    const { config: made } = config();
    const said = (instruction: string): string | undefined =>
      new RegExp(`^${instruction} (.*)$`, 'm').exec(DOCKERFILE)?.[1];
    assert.equal(made.User, said('USER'));
    assert.deepEqual(made.Entrypoint, JSON.parse(said('ENTRYPOINT') ?? ''));
    assert.deepEqual(made.Cmd, JSON.parse(said('CMD') ?? ''));
    assert.equal(made.StopSignal, said('STOPSIGNAL'));
    assert.deepEqual(Object.keys(made.Volumes), [said('VOLUME')]);
    assert.deepEqual(
      Object.keys(made.ExposedPorts),
      said('EXPOSE')
        ?.split(' ')
        .map((port) => `${port}/tcp`),
    );
    const env = [...DOCKERFILE.matchAll(/^(?:ENV| {3}) ([A-Z_]+=\S+)(?: \\)?$/gm)].map(([, one = '']) => one);
    assert.deepEqual(
      made.Env.filter((one) => !one.startsWith('PATH=')),
      env,
    );
  });

  it('is refused for a Node.js past its end of life', async () => {
    const old = "data:text/javascript,Object.defineProperty(process.versions,'node',{value:'20.19.0'})";
    const made = new Tool(process.execPath).run('--import', old, IMAGE_TOOL);
    await assert.rejects(made, /Node\.js 20\.19\.0, which reached its end of life on 2026-04-30\.\n.*make image NODE=/);
  });

  it('can be read by those who carry images', async (t) => {
    const skopeo = toolFor(t, 'skopeo');
    for (const kind of ['oci-archive', 'docker-archive']) await skopeo?.run('inspect', `${kind}:${archive}`);
  });

  it('runs as its user in its own root directory', async (t) => {
    if (process.getuid?.() !== 0) return t.skip('chroot is for root');
    const chroot = toolFor(t, 'chroot');
    if (chroot === undefined) return;
    const root = path.join(folder, 'root');
    await new Tool('mkdir').run(root);
    const images = JSON.parse(readFileSync(path.join(layout(), 'manifest.json'), 'utf8')) as readonly {
      readonly Layers: readonly string[];
    }[];
    for (const layer of images[0]?.Layers ?? [])
      await new Tool('tar').run('-xzf', path.join(layout(), layer), '-C', root);
    const { User: user, Entrypoint: entrypoint } = config().config;
    const said = await chroot.run(`--userspec=${user}`, root, ...entrypoint, '--version');
    assert.match(said, /^\d+\.\d+\.\d+\n$/);
  });
});
