/** Tests that the stores on a shared data directory go on when their host closes, dies or pauses. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { chmodSync, mkdirSync, readFileSync, renameSync, rmSync, statSync } from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { Worker } from 'node:worker_threads';
import type { StoreError } from '@quorate/api';
import { listLockFiles, lockDirectory } from '@quorate/io/node';
import { restore } from '@quorate/member';
import { TrustedEndpoint } from '@quorate/server/etcd/transport/trusted-endpoint';
import { RequestIdIssuer } from '@quorate/store/internal';
import { CONDITION_TIMEOUT_MS, waitUntil } from '@quorate/testkit';
import { programOf, Scene, textAt } from './support.js';

test('the first write to a new directory can be retried safely because it has a request id', async (t) => {
  const refusals = t.mock.method(RequestIdIssuer.prototype, 'markUnsupported');
  const store = await new Scene(t).open();
  await store.kv.put('a', 'b');
  assert.equal(refusals.mock.callCount(), 0);
});

test('no call fails while successive hosts close and other stores take over', async (t) => {
  // A closing host gives the calls in progress one second, and a sync on a busy machine can take longer.
  // oxlint-disable-next-line unbound-method -- the replacement passes `this` on
  const { close } = TrustedEndpoint.prototype;
  t.mock.method(TrustedEndpoint.prototype, 'close', function (this: TrustedEndpoint) {
    return close.call(this, CONDITION_TIMEOUT_MS);
  });
  const scene = new Scene(t);
  const stores = await Promise.all(Array.from({ length: 4 }, () => scene.open()));
  const open = new Set(stores);
  let count = 0;
  const writers = new Map(
    stores.map((store) => {
      const write = async (): Promise<void> => {
        while (open.has(store)) {
          await store.kv.increment('count');
          count += 1;
        }
      };
      return [store, Promise.all([write(), write(), write()])];
    }),
  );
  const last = await scene.open();
  while (open.size > 0) {
    const before = count;
    await waitUntil(() => count > before + 20);
    const leaving = [...open].find(({ isHost }) => isHost) ?? [...open][0];
    assert.ok(leaving !== undefined);
    open.delete(leaving);
    await writers.get(leaving);
    await leaving.close();
  }
  assert.equal(await textAt(last, 'count'), String(count));
  assert.deepEqual(scene.warnings, []);
});

test('writes, watches, locks and workers keep working correctly when the host process is killed', async (t) => {
  const scene = new Scene(t);
  const host = await scene.run(`await store.lock('of-host', { ttlMs: 2000 }); console.log(store.isHost);`);
  assert.deepEqual(host.lines(), ['true']);
  const [one, other] = [await scene.open(), await scene.open()];
  const held = await one.lock('of-guest');
  const inherited = other.lock('of-host');
  const jobs: unknown[] = [];
  const working = one.queue('jobs').work(({ value }) => void jobs.push(value));
  const watched: number[] = [];
  const watching = (async () => {
    for await (const { keyValue } of other.watch({ key: 'count', startRevision: 1 })) {
      watched.push(keyValue.version);
    }
  })();
  let acknowledged = 0;
  const rejections: unknown[] = [];
  const enough = new AbortController();
  const writers = Array.from({ length: 8 }, async () => {
    while (!enough.signal.aborted) {
      await one.kv.increment('count').then(
        () => (acknowledged += 1),
        (error: unknown) => rejections.push(error),
      );
    }
  });
  await waitUntil(() => acknowledged > 50);
  host.child.kill('SIGKILL');
  await waitUntil(() => one.isHost || other.isHost);
  const before = acknowledged;
  await waitUntil(() => acknowledged > before + 50);
  enough.abort();
  await Promise.all(writers);

  assert.deepEqual([rejections, await textAt(other, 'count')], [[], String(acknowledged)]);
  const version = (await other.kv.get('count'))?.version ?? 0;
  await waitUntil(() => watched.at(-1) === version);
  assert.deepEqual(
    watched,
    Array.from({ length: version }, (_, index) => index + 1),
  );
  await other.queue('jobs').add('after');
  await waitUntil(() => jobs.includes('after'));
  await other.kv.put('a', 'b', { fence: await inherited });
  await one.kv.put('a', 'c', { fence: held });
  await Promise.all([one.close(), other.close(), working, watching]);
});

test('[D2] a paused host is not replaced: calls and open() wait for it until their deadlines', async (t) => {
  const scene = new Scene(t);
  const { child } = await scene.run('console.log()');
  const guest = await scene.open();
  await guest.kv.put('a', 'b');
  child.kill('SIGSTOP');
  // The signal takes effect a little later.
  await waitUntil(() =>
    guest.kv.get('a', { deadlineMs: 200 }).then(
      () => false,
      (error: StoreError) => error.kind === 'unavailable',
    ),
  );
  const [writing, opening] = [guest.kv.increment('count'), scene.open()];
  await assert.rejects(scene.open({ requestTimeoutMs: 200 }), {
    code: 'timeout',
    message: new RegExp(`not respond within 200 ms.*paused.*pid ${child.pid}`),
  });
  await assert.rejects(scene.open({ signal: AbortSignal.timeout(50) }), { code: 'stopped' });
  child.kill('SIGCONT');
  assert.equal(await writing, 1);
  assert.deepEqual([guest.isHost, (await opening).isHost], [false, false]);
});

test("a write waits for a new host if the previous host closed while the writer's event loop was blocked", async (t) => {
  const scene = new Scene(t);
  const { child } = await scene.run(`process.on('SIGTERM', () => store.close()); console.log();`);
  const guest = await scene.open();
  await guest.kv.increment('count');
  child.kill('SIGTERM');
  // This process must not read its sockets until the host has gone.
  const blocker = new Int32Array(new SharedArrayBuffer(4));
  for (let left = 600; left > 0 && listLockFiles(scene.dir).length > 0; left -= 1) Atomics.wait(blocker, 0, 0, 100);
  assert.equal(await guest.kv.increment('count'), 2);
});

test('a watch on unchanged keys survives a compaction followed by a change of host', async (t) => {
  const scene = new Scene(t);
  const [host, guest] = [await scene.open(), await scene.open()];
  const watch = guest.watch({ prefix: 'quiet/' });
  const batches = watch.batches();
  await batches.next();
  const firstKey = (async () => {
    for await (const { events } of batches) if (events.length > 0) return events[0]?.keyValue.key.toString();
    return undefined;
  })();
  await host.kv.put('other', '1');
  const { revision } = await host.kv.put('other', '2');
  await host.kv.compact(revision);
  await waitUntil(() => watch.nextRevision > revision, 'the watch has passed the compaction');
  await host.close();
  await guest.kv.put('quiet/a', '');
  assert.equal(await firstKey, 'quiet/a');
});

test('the host recreates a deleted socket file', async (t) => {
  const scene = new Scene(t);
  const host = await scene.open();
  for (const name of ['host/socket', 'host']) {
    rmSync(path.join(scene.dir, name), { recursive: true });
    await (await scene.open()).kv.increment('count');
  }
  assert.deepEqual([host.isHost, await textAt(host, 'count')], [true, '2']);
  assert.equal(statSync(path.join(scene.dir, 'host')).mode & 0o777, 0o700);
});

test('another store takes over when the worker thread that runs the host is terminated', async (t) => {
  const scene = new Scene(t);
  const body = `await store.kv.put('a', 'b'); (await import('node:worker_threads')).parentPort.postMessage(store.isHost);`;
  const worker = new Worker(new URL(`data:text/javascript,${encodeURIComponent(programOf(scene.dir, body))}`));
  t.after(() => worker.terminate());
  assert.deepEqual(await once(worker, 'message'), [true]);
  const guest = await scene.open();
  await worker.terminate();
  assert.equal(await textAt(guest, 'a'), 'b');
  await waitUntil(() => guest.isHost);
});

test('a process exits after close(), whether or not it is the host', async (t) => {
  const scene = new Scene(t);
  const host = await scene.run(`console.log(); await store.barrier('both', { count: 2 }); await store.close();`);
  const guest = await scene.open();
  await guest.barrier('both', { count: 2 });
  assert.deepEqual(await host.exited, [0, null]);
  await waitUntil(() => guest.isHost);
  const second = await scene.run(`await store.kv.put('a', 'b'); await store.close(); console.log();`);
  assert.deepEqual(await second.exited, [0, null]);
});

test('a full store can fail over to a new host and then be emptied', async (t) => {
  const scene = new Scene(t);
  const options = { quotaBytes: 1_000_000 };
  const [host, guest] = [await scene.open(options), await scene.open(options)];
  const fill = async (): Promise<void> => {
    for (let index = 0; ; index += 1) await guest.kv.put(`large/${index}`, Buffer.alloc(100_000));
  };
  await assert.rejects(fill(), { kind: 'no-space' });
  await host.close();
  const { revision } = await (await scene.open(options)).kv.deleteRange({ prefix: 'large/' });
  await guest.kv.compact(revision);
  await waitUntil(() => guest.kv.put('a', 'b'));
});

test("a shared store warns and recovers when the host's embedded member stops unexpectedly", async (t) => {
  const scene = new Scene(t);
  const [first, second] = [await scene.open(), await scene.open()];
  await first.kv.put('a', 'b');
  // A member stops when it loses its lock file.
  for (const name of listLockFiles(scene.dir)) rmSync(path.join(scene.dir, name));
  await waitUntil(() => scene.warnings.some((text) => text.includes('this member is stopping')));
  assert.deepEqual([await textAt(first, 'a'), await textAt(second, 'a')], ['b', 'b']);
  await waitUntil(() => first.isHost !== second.isHost);
});

test('a store that cannot take over as host reports why, and recovers once the cause is fixed', async (t) => {
  const scene = new Scene(t);
  const host = await scene.run(`await store.kv.put('a', 'b'); console.log();`);
  const guest = await scene.open();
  const [log, moved] = [path.join(scene.dir, 'wal'), path.join(scene.root, 'wal')];
  renameSync(log, moved);
  host.child.kill('SIGKILL');
  await host.exited;
  await waitUntil(() => scene.warnings.some((text) => text.includes("the shared store's data has been deleted")));

  // This lock stands for a member without `shared`.
  const lock = await lockDirectory(scene.dir);
  t.after(() => lock.release());
  renameSync(moved, log);
  await assert.rejects(guest.kv.put('a', 'c', { deadlineMs: 100 }), { kind: 'unavailable' });
  await waitUntil(() => scene.warnings.some((text) => text.includes('does not share it')));
  lock.release();
  assert.equal(await textAt(guest, 'a'), 'b');
});

test('all stores resume after their deleted data directory is restored from a snapshot', async (t) => {
  const scene = new Scene(t);
  const stores = [await scene.open(), await scene.open()];
  await stores[1]?.kv.put('a', 'b');
  rmSync(scene.dir, { recursive: true, maxRetries: 3 });
  const files = () => scene.warnings.flatMap((text) => /has no host.*snapshot restore (\S+)/.exec(text)?.[1] ?? []);
  await waitUntil(() => files().length === stores.length);
  for (const { kv } of stores) await assert.rejects(kv.get('a', { deadlineMs: 1_000 }), /snapshot restore/);
  await restore({ source: readFileSync(files()[0] ?? ''), dir: scene.dir });
  await waitUntil(() => scene.warnings.some((text) => text.includes('has a host again')));
  for (const store of stores) assert.equal(await textAt(store, 'a'), 'b');
});

test('another OS user cannot attach to a shared store', {
  skip: process.getuid?.() !== 0 && 'only root can change its user',
}, async (t) => {
  const scene = new Scene(t);
  await scene.open();
  for (const folder of [scene.root, scene.dir]) chmodSync(folder, 0o777);
  const { lines } = await scene.run(`process.setgid(65534); process.setuid(65534);
    await open({ dir: ${JSON.stringify(scene.dir)}, shared: true }).catch((error) => console.log(error.kind, error.message));`);
  assert.match(lines().join(''), /^denied .*belongs to another user/);
});

test('open() keeps waiting for a host that is still starting, unless requestTimeoutMs is set', async (t) => {
  const scene = new Scene(t);
  mkdirSync(scene.dir);
  const starting = await lockDirectory(scene.dir, { mayAttach: true });
  t.after(() => starting.release());
  const opening = scene.open();
  await assert.rejects(scene.open({ requestTimeoutMs: 22_000 }), { code: 'timeout' });
  await waitUntil(() => scene.warnings.some((text) => text.includes('still waiting')));
  starting.release();
  assert.equal((await opening).isHost, true);
});
