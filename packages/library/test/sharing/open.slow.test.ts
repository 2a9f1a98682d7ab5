/** Tests how stores of one process open a shared data directory, and what they refuse. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { existsSync, mkdirSync, readdirSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { Worker } from 'node:worker_threads';
import { op } from '@quorate/api';
import { waitUntil } from '@quorate/testkit';
import { WITHOUT_PROC } from '@quorate/testkit/common/capabilities';
import { open } from '../../src/sharing/open.js';
import { SocketFile } from '../../src/sharing/socket-file.js';
import type { SharedStore } from '../../src/sharing/types.js';
import { Scene, textAt } from './support.js';

test('[D2] exactly one store becomes the host when many open the same empty directory at once', async (t) => {
  const scene = new Scene(t);
  const stores = await Promise.all(Array.from({ length: 12 }, () => scene.open()));
  assert.equal(stores.filter(({ isHost }) => isHost).length, 1);
  const counts = await Promise.all(stores.map((store) => store.kv.increment('count')));
  assert.equal(Math.max(...counts), 12);
  assert.deepEqual(scene.warnings, []);
});

test('a shared directory is an ordinary data directory again after the last store closes', async (t) => {
  const scene = new Scene(t);
  const stores = [await scene.open(), await scene.open(), await scene.open()];
  await stores[2]?.kv.put('a', 'b');
  await Promise.all(stores.flatMap((store) => [store.close(), store.close()]));
  assert.deepEqual(
    readdirSync(scene.dir).filter((name) => /^(host|lock-)/.test(name)),
    [],
  );
  await assert.rejects(async () => await stores[0]?.kv.get('a'), { code: 'stopped' });
  const alone = await open({ dir: scene.dir, shared: false });
  assert.equal(await textAt(alone, 'a'), 'b');
  await alone.close();
});

test('a second open() without `shared: true` fails with a non-retryable error that explains the fix', async (t) => {
  const scene = new Scene(t);
  const alone = await open({ dir: scene.dir });
  const refusal = { name: 'StoreError', code: 'data-folder', kind: 'invalid' };
  await assert.rejects(open({ dir: scene.dir }), { ...refusal, message: /^(?!.*shared: true).*"Survive reloads"/ });
  await assert.rejects(scene.open(), { ...refusal, message: /pid \d+.*does not share.*connect\(\) if .* server/ });
  await alone.close();
  await scene.run("console.log('open'); setInterval(() => {}, 1_000);");
  await assert.rejects(open({ dir: scene.dir }), { ...refusal, message: /pass `shared: true` to every open/ });
});

test('a thread that finds the directory open is advised to share it, because it has globals of its own', async (t) => {
  const { dir } = new Scene(t);
  const alone = await open({ dir });
  const program = `const { parentPort, workerData: { url, dir } } = require('node:worker_threads');
    import(url).then(({ open }) => open({ dir })).catch(({ message }) => parentPort.postMessage(message));`;
  const url = new URL('../../src/sharing/open.js', import.meta.url).href;
  const [message] = await once(new Worker(program, { eval: true, workerData: { url, dir } }), 'message');
  await alone.close();
  assert.match(message, /already open in this process .*another thread .*`shared: true`/);
});

/** Opens another store, and waits until that store takes part in the schedule. */
async function startReport(where: Scene): Promise<SharedStore> {
  const store = await where.open();
  const count = async (): Promise<number> => (await store.scheduled('report').status())?.processes.length ?? 0;
  const before = await count();
  void store.schedule('report', '0 3 1 1 *', () => {});
  await waitUntil(async () => (await count()) > before);
  return store;
}

test('two shared stores of one process and directory refuse to run one schedule twice', async (t) => {
  const [scene, elsewhere] = [new Scene(t), new Scene(t)];
  await (await startReport(scene)).close();
  await startReport(scene);
  await startReport(elsewhere);

  const again = (await scene.open()).schedule('report', '0 3 * * *', () => {});
  await assert.rejects(again, /"report" is already running in this process/);
});

test('only the owner can access the socket directory, regardless of umask or earlier permissions', async (t) => {
  const scene = new Scene(t);
  const folder = path.join(scene.dir, 'host');
  const umask = process.umask(0);
  try {
    mkdirSync(folder, { recursive: true });
    writeFileSync(path.join(folder, 'socket'), '');
    await scene.open();
  } finally {
    process.umask(umask);
  }
  assert.equal(statSync(folder).mode & 0o777, 0o700);
  assert.ok(statSync(path.join(folder, 'socket'), { bigint: true }).isSocket());
});

test('open() fails rather than delete an unrelated file in the socket directory', async (t) => {
  const scene = new Scene(t);
  const file = path.join(scene.dir, 'host', 'notes');
  mkdirSync(path.dirname(file), { recursive: true });
  writeFileSync(file, '');
  await assert.rejects(scene.open(), { code: 'data-folder', message: /not empty.*host/ });
  assert.ok(existsSync(file));
  await (await open({ dir: scene.dir })).close();
});

test('on Linux, a directory can be shared even if its path exceeds the socket address limit', {
  skip: WITHOUT_PROC,
}, async (t) => {
  const scene = new Scene(t);
  const dir = path.join(scene.root, 'a long, ünusual: name '.repeat(9));
  const [host, guest] = [await scene.open({ dir }), await scene.open({ dir })];
  await guest.kv.put('a', 'b');
  await host.close();
  assert.equal(await textAt(guest, 'a'), 'b');
  assert.deepEqual(readdirSync(scene.root), [path.basename(dir)]);
});

test('errors explain the limitations of shared mode on Windows and macOS', async (t) => {
  const { dir } = new Scene(t);
  await assert.rejects(SocketFile.of(dir, 'win32'), { kind: 'invalid', message: /not work on Windows.*connect/ });
  const long = path.join(dir, 'x'.repeat(91));
  await assert.rejects(SocketFile.of(long, 'darwin'), { kind: 'invalid', message: /91 bytes.*symbolic link/ });
});

test('invalid options are rejected before the directory is created', async (t) => {
  const { dir } = new Scene(t);
  const refusals: readonly [object, RegExp][] = [
    [{ shared: 'yes' }, /^shared .*true or false/],
    [{ dir: '' }, /^dir /],
    [{ quotaByte: 1 }, /quotaByte/],
    [{ heartbeatMs: 1_000 }, /^electionMs /],
    [{ auth: { rootPassword: 'a good password' } }, /^option "auth" cannot be combined with "shared": .*run a server/],
    [{ peer: { listen: 'localhost:0' } }, /^option "peer" cannot be combined with "shared"/],
    [{ cluster: ['localhost:1'] }, /^option "cluster" cannot be combined with "shared"/],
  ];
  for (const [options, message] of refusals) {
    await assert.rejects(open({ dir, shared: true, ...options }), { code: 'invalid-argument', message });
  }
  await assert.rejects(open({ dir, shared: true, signal: AbortSignal.abort() }), { code: 'stopped' });
  assert.ok(!existsSync(dir));
});

test('open() fails if its "name" option differs from the name that the host uses', async (t) => {
  const scene = new Scene(t);
  await scene.open({ quotaBytes: 100_000_000, historyBytesMax: 0 });
  await assert.rejects(scene.open({ name: 'b' }), { code: 'data-folder', message: /member "default".*as "b"/ });
  await scene.open({ quotaBytes: 200_000_000, historyBytesMax: 0 });
  await waitUntil(() => scene.warnings.length > 0);
  assert.match(scene.warnings.join('\n'), /^[^;]*: quotaBytes is 100000000 in the host but 200000000 in this process$/);
});

test('a store attached to a host process has the same permissions and limits as an embedded store', async (t) => {
  const scene = new Scene(t);
  await (await open({ dir: scene.dir, auth: { rootPassword: 'a good password' } })).close();
  await scene.open();
  const guest = await scene.open();
  await guest.lock('lock', (fence) => guest.kv.put('a', 'b', { fence }));
  assert.equal(await textAt(guest, 'a'), 'b');
  const puts = Array.from({ length: 200 }, (_, index) => op.put(`many/${index}`, ''));
  await guest
    .txn()
    .do(...puts)
    .commit();
  assert.equal((await guest.kv.range({ prefix: 'many/' })).count, 200);
  await assert.rejects(guest.kv.put('large', Buffer.alloc(1_700_000)), { code: 'request-too-large' });
});

test('the TypeScript type of a shared store omits unsupported features', async (t) => {
  const { dir } = new Scene(t);
  // @ts-expect-error A shared store has no users.
  await assert.rejects(open({ dir, shared: true, auth: { rootPassword: 'a good password' } }));
  const shared = await open({ dir, shared: true });
  // @ts-expect-error Only a MemberStore has `cluster`.
  assert.equal(shared.cluster, undefined);
  await shared.close();
  const either = await open({ dir, shared: shared.isHost });
  // @ts-expect-error The store may be shared.
  assert.ok(either.cluster);
  await either.close();
  const alone = await open({ dir });
  assert.ok(alone.cluster);
  await alone.close();
});

test('the periodic check of the socket file does not interfere with a slow startup', async (t) => {
  // Every periodic check is due at once, as if the start took seconds.
  const repeat = setInterval;
  t.mock.method(globalThis, 'setInterval', (check: () => void, ms: number) => {
    queueMicrotask(check);
    return repeat(check, ms);
  });
  assert.equal((await new Scene(t).open()).isHost, true);
});

test("open() refuses a directory inside a build's output, before it creates anything", async (t) => {
  const { root } = new Scene(t);
  for (const folder of ['app/.next', 'volume']) mkdirSync(path.join(root, folder), { recursive: true });
  writeFileSync(path.join(root, 'app/package.json'), '{}');
  symlinkSync(path.join(root, 'volume'), path.join(root, 'app/.next/linked'));
  for (const dir of ['app/data', 'build/data', 'app/.next/linked/new']) {
    await (await open({ dir: path.join(root, dir) })).close();
  }
  for (const dir of ['app/.next/standalone/data', 'app/dist/data'].map((name) => path.join(root, name))) {
    await assert.rejects(open({ dir, shared: dir.includes('dist') }), /(\.next|dist), which the next build/);
    assert.equal(existsSync(dir), false);
  }
});

test('open() accepts a Git checkout below a directory named build, but not the output of that checkout', async (t) => {
  const { root } = new Scene(t);
  for (const folder of ['.git', 'dist/.git']) mkdirSync(path.join(root, 'build/app', folder), { recursive: true });
  for (const folder of ['', 'build/app']) writeFileSync(path.join(root, folder, 'package.json'), '{}');

  await (await open({ dir: path.join(root, 'build/app/data') })).close();
  await assert.rejects(open({ dir: path.join(root, 'build/app/dist/data') }), /dist, which the next build/);
});

test('open() with a bare path shows the right call', async () => {
  await assert.rejects(open('./data' as never), { kind: 'invalid', message: /open\(\{ dir: "\.\/data" \}\)$/ });
});
