/**
 * Runs three members from the Compose file, and three from the systemd unit under the unit's restrictions. Each cluster
 * must survive that all members are killed and one loses its data.
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { chmodSync, chownSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { parseEnv } from 'node:util';
import { ProcessCluster, STEADY_ENV, shortLived } from '@quorate/testkit';
import { parse } from 'yaml';
import { expectStatus, shortLivedCommand } from '../common/support.js';
import { type Caller, CHOSEN_MODES, callerWith, keepsOut } from './callers.js';
import { type Env, Network, ON_LINUX, Place } from './places.js';
import { DEPLOY, ROOT, Tool, toolFor } from './tools.js';

const COMPOSE_FILE = path.join(DEPLOY, 'compose', 'compose.yaml');
const CONFINED = path.join(ROOT, 'packages', 'system-tests', 'test', 'deploy', 'confined.py');
const NAMES = ['node1', 'node2', 'node3'];
const STATE = '/var/lib/quorate';
/** Ids that stand for the unit's user, and for its supplementary group. */
const [SERVICE_USER, KEYS_GROUP] = [61_234, 61_235];

const ROOT_PASSWORD = 'a good password';
const SECRETS: Env = { QUORATE_ROOT_PASSWORD: ROOT_PASSWORD, QUORATE_JOIN_TOKEN: 'the-token-of-all-members' };

function assignments(env: Env): string[] {
  return Object.entries(env).map(([name, value]) => `${name}=${value}`);
}

async function threeHosts(t: TestContext): Promise<{ readonly cluster: ProcessCluster; readonly network: Network }> {
  const cluster = await ProcessCluster.create({ size: 0, command: shortLivedCommand });
  t.after(() => cluster.stop());
  const network = new Network(cluster.folder);
  network.publish(Object.fromEntries(NAMES.map((name) => [name, [name]])));
  return { cluster, network };
}

/** `start` starts all members, and creates their missing directories. */
async function survivesLostDisk(cluster: ProcessCluster, start: () => Promise<void> | void): Promise<void> {
  await start();
  await cluster.waitReady();
  const first = cluster.member('node1');
  expectStatus(await first.call({ method: 'PUT', path: '/key/a', body: { value: 'kept' } }), 201);
  await Promise.all(cluster.members.map((member) => member.kill('SIGKILL')));
  first.wipe();
  await start();
  await cluster.waitReady();
  await expectKept(cluster, 'node1');
}

async function expectKept(cluster: ProcessCluster, name: string): Promise<void> {
  const read = await cluster.member(name).call({ method: 'GET', path: '/key/a' });
  assert.equal(read.kind === 'answer' && read.body, '{ "a" : "kept" }');
}

test('the Compose files pass docker-compose validation, and give the members QUORATE_RESTORE', async (t) => {
  const compose = toolFor(t, 'docker-compose');
  if (compose === undefined) return;
  const files = ['compose', 'backup', 'live-settings'].flatMap((name) => ['-f', `${DEPLOY}/compose/${name}.yaml`]);
  const shell = [...assignments(SECRETS), 'QUORATE_BACKUP_URL=s3://bucket/prefix', 'QUORATE_BACKUP_SECRETS=/secrets'];
  await new Tool('env').run(...shell, compose.file, ...files, '--profile', 'tools', 'config', '--quiet');

  for (const [variables, expected] of [
    [[], 'if-empty'],
    [['QUORATE_RESTORE=required'], 'required'],
  ] as const) {
    const config = await new Tool('env').run(...shell, ...variables, compose.file, ...files, 'config');
    const { services } = parse(config) as {
      readonly services: Readonly<Record<string, { readonly environment: NodeJS.ProcessEnv }>>;
    };
    const values = Object.values(services).map(({ environment }) => environment['QUORATE_RESTORE']);
    assert.deepEqual(values, [expected, expected, expected]);
  }
});

test('Compose starts nothing without a root password and a join token', async (t) => {
  const compose = toolFor(t, 'docker-compose');
  if (compose === undefined) return;
  for (const missing of Object.keys(SECRETS)) {
    const shell = assignments({ ...SECRETS, [missing]: '' });
    const config = new Tool('env').run(...shell, compose.file, '-f', COMPOSE_FILE, 'config');
    await assert.rejects(config, new RegExp(`variable ${missing} is missing`));
  }
});

test('the Compose containers form one closed cluster, even after losing a volume', ON_LINUX, async (t) => {
  const compose = toolFor(t, 'docker-compose');
  if (compose === undefined) return;
  const { cluster, network } = await threeHosts(t);
  const config = await new Tool('env').run(...assignments(SECRETS), compose.file, '-f', COMPOSE_FILE, 'config');
  const { services } = parse(config) as {
    readonly services: Readonly<Record<string, { readonly environment: Readonly<Record<string, string | null>> }>>;
  };
  const places = Object.entries(services).map(([name, { environment }]) => {
    const env = Object.fromEntries(Object.entries(environment).filter(([, text]) => text !== null)) as Env;
    const place = new Place(network, name, { '/data': path.join(cluster.folder, name) }, { ...env, ...STEADY_ENV });
    cluster.members.push(place.member(shortLivedCommand(), '/data', callerWith({ rootPassword: ROOT_PASSWORD })));
    return place;
  });

  await keepsOut(cluster, [callerWith({})], () =>
    survivesLostDisk(cluster, () => {
      for (const member of cluster.members) member.start();
    }),
  );
  assert.match((await places[0]?.run(['quorate', 'get', 'a', '--endpoint', 'node1:2379'])) ?? '', /kept/);
});

function systemdFile(name: string): string {
  return readFileSync(path.join(DEPLOY, 'systemd', name), 'utf8');
}

/**
 * Returns the unit's user. It is the test's own user if the test is not root, or if nobody else may read this checkout.
 */
function serviceUser(): number {
  const [node = '', ...words] = shortLived('quorate');
  const own = process.getuid?.() ?? 0;
  const mayRun = own === 0 && spawnSync(node, [...words, '--version'], { uid: SERVICE_USER }).status === 0;
  return mayRun ? SERVICE_USER : own;
}

/** Returns the directory that stands for /etc/quorate. */
function settingsFolder(cluster: ProcessCluster): string {
  const folder = path.join(cluster.folder, 'etc');
  mkdirSync(folder);
  writeFileSync(path.join(folder, 'live.env'), systemdFile('live.env'));
  return folder;
}

/**
 * Makes certificates and hands them to the unit's group, as the manual does. Returns a caller with root's certificate.
 */
async function makeCertificates(folder: string, user: number): Promise<Caller> {
  const [node = '', ...words] = shortLived('quorate');
  await new Tool(node).run(...words, 'certificates', ...NAMES, '--dir', folder);
  for (const file of user === SERVICE_USER ? ['', ...readdirSync(folder)] : []) {
    chownSync(path.join(folder, file), 0, KEYS_GROUP);
    chmodSync(path.join(folder, file), 0o750);
  }
  const [ca, cert, key] = ['ca.crt', 'client.crt', 'client.key'].map((file) => readFileSync(path.join(folder, file)));
  return callerWith({ tls: { ca, cert, key } });
}

for (const mode of CHOSEN_MODES) {
  test(
    `${mode}: a cluster managed by systemd recovers from a lost disk and can be restored from a backup`,
    ON_LINUX,
    async (t) => {
      const python = toolFor(t, 'python3');
      if (python === undefined || toolFor(t, 'systemd-analyze') === undefined) return;
      const { cluster, network } = await threeHosts(t);
      const unit = systemdFile('quorate.service') + (mode === 'plain' ? '' : systemdFile('secure.conf'));
      const values = (setting: string): string[] =>
        [...unit.matchAll(new RegExp(`^${setting}=(.*)$`, 'gm'))].map(([, value = '']) => value);
      const user = serviceUser();
      chmodSync(cluster.folder, 0o755);
      const etc = settingsFolder(cluster);
      const certificates = path.join(etc, 'certificates');
      const caller = mode === 'plain' ? callerWith({}) : await makeCertificates(certificates, user);
      const groups = values('SupplementaryGroups').includes('quorate-keys') ? String(KEYS_GROUP) : '';
      const command = [python.file, CONFINED, unit, String(user), groups, ...values('ExecStart').join('').split(' ')];
      const [first, ...others] = NAMES.map((name) => {
        const own = parseEnv(values('Environment').join('\n').replaceAll('%H', name));
        const mounts = { [STATE]: path.join(cluster.folder, name), '/etc/quorate': etc };
        const settings = systemdFile('quorate.env').replace(/^#(?=QUORATE_TRUSTED)/m, mode === 'plain' ? '' : '#');
        const env = { ...own, ...parseEnv(settings), ...STEADY_ENV } as Env;
        const place = new Place(network, name, mounts, env);
        cluster.members.push(place.member(command, STATE, caller));
        return place;
      }) as [Place, ...Place[]];
      const start = async (): Promise<void> => {
        for (const place of [first, ...others]) {
          // systemd gives the state directory to the service's user, but not what others have put into it.
          mkdirSync(place.path(STATE), { recursive: true });
          chownSync(place.path(STATE), user, -1);
          for (const line of values('ExecStartPre')) await place.run(line.replace(/^\+/, '').split(' '));
          cluster.member(place.name).start();
        }
      };
      await keepsOut(cluster, mode === 'plain' ? [] : [callerWith({})], async () => {
        await survivesLostDisk(cluster, start);
        const backup = path.join(cluster.folder, 'backup.db');
        await first.run(['quorate', 'snapshot', 'save', backup, '--endpoint', 'node2:2379']);
        await Promise.all(cluster.members.map((member) => member.kill('SIGKILL')));
        for (const member of cluster.members) member.wipe();
        const seat = ['--name', 'node1', '--initial-advertise-peer-urls', 'http://node1:2380'];
        await first.run(['quorate', 'snapshot', 'restore', backup, '--data-dir', `${STATE}/member`, ...seat]);
        await start();
        await cluster.waitReady();
        await expectKept(cluster, 'node3');
      });
    },
  );
}

test(
  'the backup and backup verification jobs work within the restrictions of their systemd units',
  ON_LINUX,
  async (t) => {
    const python = toolFor(t, 'python3');
    if (python === undefined || toolFor(t, 'systemd-analyze') === undefined) return;
    const { cluster, network } = await threeHosts(t);
    const user = serviceUser();
    chmodSync(cluster.folder, 0o755);
    const confined = (unit: string): string[] => {
      const command = /^ExecStart=(.*)$/m.exec(systemdFile(unit))?.[1] ?? '';
      return [python.file, CONFINED, systemdFile(unit), String(user), '', ...command.split(' ')];
    };
    const etc = settingsFolder(cluster);
    mkdirSync(path.join(etc, 'backup'));
    writeFileSync(path.join(etc, 'backup', 'keys'), randomBytes(32).toString('hex'));
    const own = [...systemdFile('quorate.service').matchAll(/^Environment=(.*)$/gm)].map(([, line]) => line);
    const alone = [
      'QUORATE_TRUSTED_NETWORK=true',
      'QUORATE_BOOTSTRAP_EXPECT=1',
      'QUORATE_BACKUP_URL=file:///mnt/quorate-backup',
    ];
    const shipped = systemdFile('backup.env').replaceAll(/^QUORATE_BACKUP_S3.*/gm, '');
    const env = parseEnv([...own, shipped, ...alone].join('\n').replaceAll('%H', 'node1')) as Env;
    const owned = {
      [STATE]: path.join(cluster.folder, 'node1'),
      '/mnt/quorate-backup': path.join(cluster.folder, 'mnt'),
    };
    const place = new Place(network, 'node1', { ...owned, '/etc/quorate': etc }, env);
    for (const folder of Object.values(owned)) chownSync(folder, user, -1);
    const member = place.member(confined('quorate.service'), STATE, callerWith({}));
    cluster.members.push(member);
    member.start();
    await cluster.waitFor(async () => (await member.status())?.backup?.state === 'ok', 'the backup has begun');
    await place.run(confined('quorate-verify.service'));
  },
);
