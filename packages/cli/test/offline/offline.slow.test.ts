/** Runs `--offline` in processes of its own, because it stops the date of its process. */
import assert from 'node:assert/strict';
import { execFile, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import {
  chmodSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { gunzipSync } from 'node:zlib';
import { connect } from '@quorate/client';
import { open } from '@quorate/member';
import { EtcdServers, freePorts, ProcessCluster, skipWithoutEtcd, waitUntil } from '@quorate/testkit';
import { skipWithout } from '@quorate/testkit/common/tools';
import { shortLived } from '@quorate/testkit/processes/programs';
import { frozenVersions, unpack } from '@quorate/testkit/releases/frozen';
import type { Expected } from '@quorate/testkit/releases/state';
import { type CliResult, quorate as inProcess } from '@quorate/testkit/servers/command-line';
import { VERSIONS } from '@quorate/transport/wire';

const PACKAGES = new URL('../../../../', import.meta.url);
const WITHOUT_NAMESPACES =
  spawnSync('unshare', ['--map-root-user', '--mount', 'true']).status !== 0 && 'needs user namespaces';

const root = mkdtempSync(path.join(tmpdir(), 'quorate-offline-'));
const at = (...names: string[]): string => path.join(root, ...names);
after(() => rmSync(root, { recursive: true }));

function run(program: readonly string[], env: NodeJS.ProcessEnv = {}): Promise<CliResult> {
  const [file = '', ...argv] = program;
  return new Promise((resolve) => {
    const options = { cwd: root, env: { ...process.env, TZ: 'UTC', ...env } };
    execFile(file, argv, options, (error, out, err) => resolve({ code: Number(error?.code ?? 0), out, err }));
  });
}

const commandOf = (words: string): string[] => [...shortLived('quorate'), ...words.split(' ')];
const quorate = (words: string, env?: NodeJS.ProcessEnv): Promise<CliResult> => run(commandOf(words), env);

/** The name, time and content of each file in the test's directory. */
function fingerprint(): string[] {
  return readdirSync(root, { recursive: true, encoding: 'utf8' }).map((name) => {
    const stats = statSync(at(name));
    const content = stats.isFile() ? readFileSync(at(name)) : '';
    return `${name} ${stats.mtimeMs} ${createHash('sha1').update(content).digest('hex')}`;
  });
}

before(async () => {
  const store = await open({ dir: at('data'), segmentBytes: 65_536 });
  await waitUntil(() => store.cluster.status().clusterVersion === VERSIONS.highest, 'writes get dates');
  for (const value of ['hello', 'hi']) await store.kv.put('greeting', value);
  await store.kv.put('config/colour', 'blue');
  await store.queue('mail').add({ to: 'ada' }, { id: 'order-7' });
  void store.schedule('nightly', '0 3 * * *', () => {}, { timeZone: 'UTC' });
  await waitUntil(async () => (await store.scheduled('nightly').status())?.nextAt, 'the schedule is stored');
  await store.kv.put('session', 'x', { ttlMs: 60_000 });
  await store.saveSnapshot(at('backup.db'));
  await store.close();
});

test('each reading command prints for a directory what it prints for a server with the same data', async (t) => {
  const cluster = await ProcessCluster.start({ size: 3, command: () => [...shortLived('quorate'), 'serve'] });
  t.after(() => cluster.stop());
  const store = await connect(cluster.addresses().join());
  t.after(() => store.close());
  const { revision } = await store.kv.put('greeting', 'hello');
  await store.kv.put('greeting', Buffer.of(0xff));
  await store.queue('mail').add('later', { id: 'later', delayMs: 3_600_000 });
  void store.schedule('leap', '0 0 29 2 *', () => {}, { timeZone: 'UTC' });
  await waitUntil(async () => (await store.scheduled('leap').status())?.nextAt, 'the schedule is stored');

  const member = cluster.member('node1');
  const commands = [
    'get greeting --json',
    `get greeting --revision ${revision}`,
    'get greeting --revision 999',
    'get none',
    'get --prefix gr',
    'ls',
    'export greeting',
    'history greeting',
    'queue list',
    'queue show mail',
    'queue jobs mail',
    'queue get mail later',
    'queue show none',
    'schedule list',
    'schedule show leap',
  ];
  for (const words of commands) {
    const online = await quorate(`${words} --endpoint ${member.address}`);
    const { code, out, err } = await quorate(`${words} --offline ${member.dataDirectory}`);
    const [notice = '', ...rest] = err.split('\n');
    assert.deepEqual({ code, out, err: rest.join('\n') }, online, words);
    assert.match(
      notice,
      /^quorate: read the data directory .*: revision \d+.*\. This is one of 3 members, so it may lag/,
    );
  }
});

test('a directory and a backup are read without a change, a login or a connection', async (t) => {
  let connections = 0;
  const server = createServer((socket) => void ((connections += 1), socket.destroy()));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close());
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const env = {
    QUORATE_ENDPOINTS: address,
    QUORATE_JOIN: address,
    QUORATE_BACKUP_S3_ENDPOINT: `http://${address}`,
    QUORATE_BACKUP_URL: 's3://bucket/prefix',
    QUORATE_USER: 'anna',
    QUORATE_PASSWORD_FILE: at('none'),
    QUORATE_TLS_DIR: at('none'),
    TMPDIR: root,
  };

  const files = fingerprint();
  for (const [source, kind] of [
    ['data', 'the data directory'],
    ['backup.db', 'the backup'],
  ]) {
    const { out, err } = await quorate(`get greeting --offline ${source}`, env);
    assert.equal(out, 'hi\n');
    assert.match(err, RegExp(`^quorate: read ${kind} ${source}: revision \\d+, last written at 2\\d{3}-[\\d:T-]+Z\n$`));
    assert.equal(
      (await quorate(`--offline ${source} export config/`, env)).out,
      '{"key":"config/colour","value":"blue"}\n',
    );
  }
  assert.deepEqual([fingerprint(), connections], [files, 0]);
});

test('time stands still in a copy', async () => {
  const aYearLater = { NODE_OPTIONS: '--import=data:text/javascript,Date.now=(n=>()=>n()+32e9)(Date.now)' };
  for (const words of ['export session', 'queue list', 'schedule list']) {
    const [today, later] = await Promise.all([{}, aYearLater].map((env) => quorate(`${words} --offline data`, env)));
    assert.deepEqual(later, today);
    assert.match(today?.out ?? '', /"ttlMs":60000|^mail |^nightly /m);
  }
});

test('a command that writes is refused before the path is read', async () => {
  for (const words of [
    'put a b',
    'del a',
    'import',
    'queue retry mail --all',
    'schedule pause nightly',
    'queue destroy mail',
  ]) {
    const { code, err } = await inProcess([...words.split(' '), '--offline', at('none')]);
    assert.equal(code, 2, words);
    assert.match(err, /^quorate: --offline is read-only.* need --endpoint.*quorate snapshot restore/);
  }
});

test('bad input gets one line that names the cause', async () => {
  const backup = readFileSync(at('backup.db'));
  const flipped = (offset: number): Buffer => Buffer.from(backup.map((byte, n) => (n === offset ? ~byte : byte)));
  writeFileSync(at('cut.db'), backup.subarray(0, 300));
  writeFileSync(at('flipped.db'), flipped(300));
  writeFileSync(at('digest.db'), flipped(backup.length - 1));
  writeFileSync(at('notes.txt'), 'some text\n'.repeat(100));
  mkdirSync(at('empty'));
  mkdirSync(at('project', 'src'), { recursive: true });
  for (const name of ['newer', 'cut']) cpSync(at('data'), at(name), { recursive: true });
  writeFileSync(at('newer', 'identity.json'), '{ "formatVersion": 99 }');
  writeFileSync(
    at('cut', 'wal', '0000000000000001.log'),
    readFileSync(at('cut/wal/0000000000000001.log')).subarray(0, 600),
  );
  mkdirSync(at('bucket'));
  const backedUp = await open({ dir: at('other'), backup: { url: pathToFileURL(at('bucket')).href, keyFile: 'none' } });
  await waitUntil(() => backedUp.cluster.status().backup?.state === 'ok', 'the backup exists');
  await backedUp.close();

  const cases: readonly (readonly [string, number, RegExp])[] = [
    ['--offline none', 2, /none does not exist/],
    ['--offline empty', 1, /the directory is empty/],
    ['--offline project', 1, /not a data directory of Quorate or etcd/],
    ['--offline notes.txt', 1, /not a snapshot file/],
    ['--offline cut.db', 1, /damaged or cut short/],
    ['--offline flipped.db', 1, /checksum does not match/],
    ['--offline digest.db', 1, /SHA-256 does not match/],
    ['--offline cut', 1, /damaged or cut short .*the file is truncated/],
    ['--offline newer', 1, /a newer release of Quorate has written it/],
    ['--offline bucket', 1, /continuous backup.*`quorate backup restore`/],
    ['--offline data --endpoint localhost:1', 2, /either --offline or --endpoint/],
    ['--offline data --user a:b', 2, /--user cannot be used with --offline/],
    ['--endpoint ./data', 4, /no process has .* open .*use --offline/],
  ];
  for (const [words, expectedCode, message] of cases) {
    const { code, out, err } = await quorate(`ls ${words}`);
    assert.deepEqual([code, out, err.split('\n').length], [expectedCode, '', 2], `${words}: ${err}`);
    assert.match(err, message);
  }
});

test('data that exceeds the heap gets a message instead of a crash', async () => {
  const store = await open({ dir: at('large') });
  const put = (n: number): Promise<unknown> => store.kv.put(String(n).padEnd(20_000, 'k'), '');
  for (let n = 0; n < 5_000; n += 100) await Promise.all(Array.from({ length: 100 }, (_, one) => put(n + one)));
  await store.close();

  // The guard counts only the old generation. A young one of the default size could fill so small a heap in one step.
  const small = { NODE_OPTIONS: '--max-old-space-size=64 --max-semi-space-size=1' };
  const { code, err } = await quorate('get a --offline large', small);
  rmSync(at('large'), { recursive: true });
  assert.equal(code, 1, err);
  assert.match(err, /^quorate: cannot read large: too little memory.*--max-old-space-size/);
});

test('a read-only mount can be read, and a directory without permission cannot', {
  skip: WITHOUT_NAMESPACES,
}, async () => {
  const script = 'mount --bind data data && mount -o remount,bind,ro data && ! touch data/x 2>&- && exec "$@"';
  const inMount = ['unshare', '--map-root-user', '--mount', 'sh', '-c', script, 'sh'];
  assert.equal((await run([...inMount, ...commandOf('get greeting --offline data')])).out, 'hi\n');

  // In a namespace without a mapping, even root obeys the modes of files.
  cpSync(at('data'), at('private'), { recursive: true });
  chmodSync(at('private', 'wal'), 0);
  const { code, err } = await run(['unshare', '--user', ...commandOf('ls --offline private')]);
  chmodSync(at('private', 'wal'), 0o700);
  assert.equal(code, 1);
  assert.match(err, /^quorate: cannot read private: permission denied/);
});

test('the data directory of each frozen release is read whole, although it has users', async () => {
  for (const version of frozenVersions('data')) {
    unpack('data', version, at(version));
    const { latest } = JSON.parse(readFileSync(at(version, 'plain', 'expected.json'), 'utf8')) as Expected;
    const { out, err } = await quorate(`get --prefix  --json --offline ${version}/plain/data`);
    const read = out
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line) as Record<string, string>);
    assert.deepEqual(
      read.map(({ key, value, valueBase64 }) => [key, valueBase64 ?? Buffer.from(value ?? '').toString('base64')]),
      Object.entries(latest.state.keys).map(([key, fields]) => [key, fields.split(' ')[0]]),
    );
    assert.ok(latest.state.isAuthEnabled && err.includes(`revision ${latest.revision},`), err);
  }
});

test('a directory is read through a link and "..", and with lost+found in its log', async () => {
  cpSync(at('data'), at('releases', 'kept'), { recursive: true });
  mkdirSync(at('releases', 'kept', 'wal', 'lost+found'));
  mkdirSync(at('releases', '7'));
  symlinkSync(at('releases', '7'), at('current'));
  assert.equal((await quorate('get greeting --offline current/../kept')).out, 'hi\n');
});

test('Bun reads a directory too', { skip: skipWithout('bun') }, async () => {
  const program = shortLived('quorate').at(-1) ?? '';
  assert.equal((await run(['bun', program, 'get', 'greeting', '--offline', 'data'])).out, 'hi\n');
});

const fixture = (name: string): Buffer => gunzipSync(readFileSync(new URL(name, PACKAGES)));

test('the files of the releases before the first freeze are read', async () => {
  writeFileSync(at('0.3.0.db'), fixture('system-tests/test/fixtures/backup-0.3.0.db.gz'));
  assert.match((await quorate('ls --offline 0.3.0.db')).out, /\n/);

  for (const [name, key] of [
    ['member-0.1.0', 'later/19'],
    ['member-0.5.0', 'logged'],
  ] as const) {
    const files = JSON.parse(String(fixture(`member/test/fixtures/${name}.json.gz`))) as Record<string, string>;
    for (const [file, bytes] of Object.entries(files)) {
      mkdirSync(path.dirname(at(name, file)), { recursive: true });
      writeFileSync(at(name, file), Buffer.from(bytes, 'base64'));
    }
    const { code, err } = await quorate(`get ${key} --offline ${name}`);
    assert.deepEqual([code, /revision \d+\n$/.test(err)], [0, true], err);
  }
});

test("etcd's snapshot is read with its history, and a running etcd's directory gets advice", {
  skip: skipWithoutEtcd(),
}, async (t) => {
  let dir = '';
  const flags = { 'heartbeat-interval': '20', 'election-timeout': '200' };
  const etcd = await EtcdServers.start({ command: ['etcd'], flags, prepare: async (_name, own) => void (dir = own) });
  t.after(() => etcd.stop());
  const etcdctl = (words: string) =>
    run(['etcdctl', '--endpoints', etcd.endpoints.join(), ...words.split(' ')], { ETCDCTL_API: '3' });
  for (const words of ['put pod old', 'put pod new', 'snapshot save etcd.db']) {
    assert.equal((await etcdctl(words)).code, 0);
  }

  const expected = { code: 0, out: 'old\n', err: "quorate: read etcd's snapshot etcd.db: revision 3\n" };
  assert.deepEqual(await quorate('get pod --revision 2 --offline etcd.db'), expected);
  assert.match((await quorate(`ls --offline ${dir}`)).err, /stop etcd, or run `etcdctl snapshot save`/);

  writeFileSync(at('etcd-cut.db'), readFileSync(at('etcd.db')).subarray(0, 10_000));
  assert.equal((await quorate('ls --offline etcd-cut.db')).code, 1);
});

test("a crashed etcd's directory is read with a warning, and gets advice that fits etcd", {
  skip: skipWithoutEtcd(),
}, async (t) => {
  // The long interval keeps the last write out of the database.
  const flags = { 'heartbeat-interval': '20', 'election-timeout': '200', 'backend-batch-interval': '1h' };
  const etcd = await EtcdServers.start({ command: ['etcd'], flags });
  t.after(() => etcd.stop());
  const member = etcd.member(0);
  const dir = member.dataDirectory;
  const put = async (key: string): Promise<void> => {
    await using store = await connect(etcd.endpoints);
    await waitUntil(() => store.kv.put(key, 'x'));
  };
  await put('old');
  await member.kill('SIGTERM');
  assert.match((await quorate(`ls --offline ${dir}`)).err, /revision \d+\n$/);
  member.start();
  await put('late');
  await member.kill('SIGKILL');

  const { code, out, err } = await quorate(`get old --offline ${dir}`);
  assert.deepEqual([code, out], [0, 'x\n']);
  assert.match(err, /the last writes may be missing/);
  assert.match((await quorate(`snapshot restore ${dir} --data-dir strict`)).err, /log is ahead of its database/);
  assert.match((await quorate(`ls --offline ${dir}/member`)).err, /`member` of etcd's data directory: name its parent/);
  assert.match(
    (await quorate(`get old --at 2020-01-01T00:00Z --offline ${dir}`)).err,
    /use --revision.*etcd's files record no times/,
  );

  rmSync(path.join(dir, 'member', 'wal'), { recursive: true });
  assert.match((await quorate(`get old --offline ${dir}`)).err, /the last writes may be missing/);
});

test('a member that has joined but has no data does not pass for an empty store', async () => {
  const [one, other] = (await freePorts(2)).map((port) => ({ listen: `127.0.0.1:${port}` }));
  const first = await open({ dir: at('first'), name: 'a', peer: one });
  const second = await open({
    dir: at('joined'),
    name: 'b',
    peer: other,
    async join(request) {
      const response = await first.cluster.join(request);
      await first.close();
      return response;
    },
  });
  await second.close();
  assert.match((await quorate('export --offline joined')).err, /its data may be missing or incomplete/);
});

test("etcd's snapshot with more keys than the heap holds ends with a message", async () => {
  const store = await open({ dir: at('many') });
  for (let n = 0; n < 100_000; n += 1_000) {
    await Promise.all(Array.from({ length: 1_000 }, (_, i) => store.kv.put(`${n + i}/${'k'.repeat(500)}`, '')));
  }
  await store.saveSnapshot(at('many.db'));
  await store.close();
  assert.equal((await quorate('snapshot convert many.db many-etcd.db')).code, 0);

  const small = { NODE_OPTIONS: '--max-old-space-size=48 --max-semi-space-size=1' };
  const { code, err } = await quorate('get a --offline many-etcd.db', small);
  assert.deepEqual([code, /its keys exceed the JavaScript heap/.test(err)], [1, true], err);
});
