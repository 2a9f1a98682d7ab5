/** Tests that the calls of an embedded member outlast a time without a leader. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { op, RequestIdIssuer } from '@quorate/api';
import { outcomeUnknown } from '@quorate/replica';
import { withFallback } from '@quorate/store/common';
import { freePorts, waitUntil } from '@quorate/testkit';
import { STEADY_ELECTION_MS } from '@quorate/testkit/common/waiting';
import { VERSIONS } from '@quorate/transport/wire';
import { type MemberStore, open } from '../../src/embedded/member-store.js';
import { type LongWaiter, UserExecutor } from '../../src/member/user-executor.js';

/** Opens a cluster of two members. `start` opens one of them again. */
async function pair(t: TestContext) {
  const root = mkdtempSync(join(tmpdir(), 'quorate-repeats-'));
  const cluster = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  const opened: MemberStore[] = [];
  t.after(async () => {
    await Promise.all(opened.map((store) => store.close({ timeoutMs: 100 })));
    rmSync(root, { recursive: true });
  });
  const start = async (at: number): Promise<MemberStore> => {
    const peer = { listen: cluster[at] as string };
    const store = await open({
      dir: join(root, `${at}`),
      cluster,
      peer,
      heartbeatMs: 40,
      electionMs: STEADY_ELECTION_MS,
    });
    opened.push(store);
    return store;
  };
  const [store, other] = await Promise.all([start(0), start(1)]);
  await waitUntil(() => store.cluster.status().clusterVersion === VERSIONS.highest, 'the cluster version');
  return { store, other, start };
}

test('calls wait for a leader until their deadline', async (t) => {
  const { store, other, start } = await pair(t);
  await other.close();
  // This read ends when the member begins to refuse requests.
  await new Promise((resolve) => store.executor.read('linearizable', resolve));
  const calls = Promise.all([
    store.kv.increment('count'),
    store.kv.get('a'),
    store.kv.range({ prefix: 'a' }),
    store.txn().do(op.get('a')).commit(),
    store.leases.grant({ ttlMs: 60_000 }),
    store.leases.list(),
  ]);
  await assert.rejects(store.kv.put('late', '', { deadlineMs: 100 }), { kind: 'unavailable' });
  await assert.rejects(store.kv.get('late', { deadlineMs: 100 }), { kind: 'unavailable' });
  await start(1);
  assert.equal((await calls)[0], 1);
  assert.equal(await store.kv.get('late'), undefined);
});

test('writes on a member that is still catching up get request ids and keep their order', async (t) => {
  const { store } = await pair(t);
  const dir = mkdtempSync(join(tmpdir(), 'quorate-repeats-'));
  const peer = { listen: `127.0.0.1:${(await freePorts(1))[0]}` };
  const late = await open({ dir, name: 'late', peer, join: (request) => store.cluster.join(request) });
  t.after(() => late.close({ timeoutMs: 100 }).then(() => rmSync(dir, { recursive: true })));
  const { mock } = t.mock.method(RequestIdIssuer.prototype, 'begin');
  const [first, second] = await Promise.all([late.kv.put('a', '1'), late.kv.put('a', '2')]);
  assert.deepEqual([mock.callCount(), first.created, second.created], [2, true, false]);
});

test('after a lost response, put() is retried successfully and append() is not applied twice', async (t) => {
  const { store } = await pair(t);
  const put = Reflect.get(UserExecutor.prototype, 'put');
  function losing(this: UserExecutor, command: Uint8Array, waiter: LongWaiter): void {
    const lose = (): void => waiter.done(outcomeUnknown);
    put.call(this, command, { put: lose, done: lose });
  }
  const { revision } = await store.kv.put('a', Buffer.alloc(100_000));
  t.mock.method(UserExecutor.prototype, 'put', losing, { times: 1 });
  await assert.rejects(
    withFallback(store, {}, () => store.kv.append('a', 'b')),
    { kind: 'outcome-unknown' },
  );
  t.mock.method(UserExecutor.prototype, 'put', losing, { times: 1 });
  assert.deepEqual(await store.kv.put('a', 'small'), { revision: revision + 2, created: false });
});
