/** Tests the client at limits and refusals: its own, a proxy's, and a member's. */

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { describe, type TestContext, test } from 'node:test';
import { ETCD_ERRORS, SERVICES, WatchResponse } from '@quorate/proto';
import { waitUntil } from '@quorate/testkit';
import { storeOf } from '@quorate/testkit/common/store-of';
import { Client, type ClientOptions, ClientStore, connect } from '../src/index.js';
import { frameOf } from '../src/transport/framing.js';
import { failure } from './failure.js';
import { answeringServer, type FakeServer, fakeServer, isProbe, refuse, succeed } from './fake-server.js';
import { streamsOf } from './streams.js';

const FULL = "too many requests and watches: this member's heap allows 1024 bytes";

function clientOf(t: TestContext, server: FakeServer, options: Partial<ClientOptions> = {}): Client {
  const client = new Client({ endpoints: [server.endpoint], ...options });
  t.after(() => Promise.all([client.close(), server.stop()]));
  return client;
}

describe('rejected requests', { concurrency: true, timeout: 30_000 }, () => {
  test('a write is retried after "no leader", but not after an error with an unknown outcome', async (t) => {
    const refusals = ['no leader', 'no leader', undefined, 'request timed out'];
    const server = await fakeServer((stream, path) => {
      if (isProbe(path)) return;
      const text = refusals.shift();
      if (text === undefined) succeed(stream);
      else refuse(stream, 14, `etcdserver: ${text}`);
    });
    const client = clientOf(t, server, { backoffMs: 1 });
    await storeOf(client).kv.put('a', '1');
    assert.equal((await failure(storeOf(client).kv.put('a', '2'))).kind, 'outcome-unknown');
  });

  test('a write is retried if a server that names no refusal returns RESOURCE_EXHAUSTED, but not UNAVAILABLE', async (t) => {
    const statuses = [8, 8, 0, 14];
    const server = await fakeServer((stream, path) => {
      const status = path.endsWith('Put') ? (statuses.shift() ?? 0) : 0;
      if (status === 0) succeed(stream);
      else refuse(stream, status, FULL);
    });
    const { kv } = storeOf(clientOf(t, server, { backoffMs: 1 }));
    await kv.put('a', '1');
    assert.equal((await failure(kv.put('a', '2'))).kind, 'outcome-unknown');
  });

  test('an error is classified by its quorate-refusal trailer instead of its message text', async (t) => {
    const codes = ['NoRoom', 'RateLimited', 'FromTheFuture'];
    const server = await fakeServer((stream, path) => {
      if (!path.endsWith('Put')) return succeed(stream);
      const status = { 'grpc-status': 8, 'grpc-message': 'new words', 'quorate-refusal': codes.shift() };
      stream.respond({ ':status': 200, 'content-type': 'application/grpc', ...status }, { endStream: true });
    });
    const { kv } = storeOf(clientOf(t, server, { backoffMs: 1 }));
    await assert.rejects(kv.put('a', '1'), { kind: 'unavailable', refusal: 'RateLimited' });
    await assert.rejects(kv.put('a', '1'), { kind: 'outcome-unknown' });
  });

  test('a write to a full store is rejected by Quorate, and has an unknown outcome at etcd', async (t) => {
    const codes = [{ 'quorate-refusal': 'NoSpace' }, {}];
    const server = await fakeServer((stream, path) => {
      if (!path.endsWith('Put')) return succeed(stream);
      const status = { 'grpc-status': 8, 'grpc-message': ETCD_ERRORS.NoSpace.text, ...codes.shift() };
      stream.respond({ ':status': 200, 'content-type': 'application/grpc', ...status }, { endStream: true });
    });
    const { kv } = storeOf(clientOf(t, server));
    for (const outcome of ['rejected', 'unknown']) {
      await assert.rejects(kv.put('a', '1'), { code: 'no-space', outcome });
    }
  });

  test('connect() succeeds if etcd denies the status request, but not if Quorate does', async (t) => {
    let code = {};
    const server = await fakeServer((stream, path) => {
      if (!isProbe(path)) return succeed(stream);
      const status = { 'grpc-status': 7, 'grpc-message': ETCD_ERRORS.PermissionDenied.text, ...code };
      stream.respond({ ':status': 200, 'content-type': 'application/grpc', ...status }, { endStream: true });
    });
    t.after(() => server.stop());
    const store = await connect(server.endpoint);
    t.after(() => store.close());
    await store.kv.put('a', '1');

    code = { 'quorate-refusal': 'PermissionDenied' };
    await assert.rejects(connect(server.endpoint), { code: 'permission-denied' });
  });

  test('a watch moves to the next member when an overloaded member cancels it without naming a refusal', async (t) => {
    const full = await answeringServer(() => ({ created: true, canceled: true, cancelReason: FULL }));
    t.after(() => full.stop());
    const free = await answeringServer(() => ({ created: true, header: { revision: 7 } }));
    const watch = storeOf(clientOf(t, free, { endpoints: [full.endpoint, free.endpoint] })).watch({ key: 'a' });
    assert.equal((await watch.batches().next()).value?.revision, 7);
  });

  test('a client without a password retries a watch once after an "invalid auth token" error', async (t) => {
    let streams = 0;
    const server = await fakeServer((stream) => {
      stream.respond({ ':status': 200, 'content-type': 'application/grpc' });
      if (++streams === 1) stream.write(frameOf(WatchResponse, { created: true }));
      stream.write(frameOf(WatchResponse, { canceled: true, cancelReason: 'etcdserver: invalid auth token' }));
    });
    await assert.rejects(storeOf(clientOf(t, server)).watch()[Symbol.asyncIterator]().next(), { kind: 'denied' });
    assert.equal(streams, 2);
  });

  test('a request is not retried when a proxy rejects it as too large', async (t) => {
    let requests = 0;
    const proxy = await fakeServer((stream) => {
      requests += 1;
      stream.respond({ ':status': 413 }, { endStream: true });
    });
    const adding = new ClientStore(clientOf(t, proxy)).queue('q').add(1);
    await assert.rejects(adding, { kind: 'invalid', code: 'request-too-large' });
    assert.equal(requests, 1);
  });

  test('all retries of queue.add() share a single default deadline', async (t) => {
    let requests = 0;
    const stalled = await fakeServer((stream, path) => (path.endsWith('Txn') ? (requests += 1) : succeed(stream)));
    const client = clientOf(t, stalled, { callTimeoutMs: 500 });
    await client.maintenance.status({ deadlineMs: 30_000 });
    await assert.rejects(new ClientStore(client).queue('q').add(1), { kind: 'outcome-unknown' });
    // A timer that fires early can leave a millisecond for a second attempt.
    assert.ok(requests <= 2, `${requests} requests`);
  });

  test('calls that exceed callsMax are queued in order and can time out or be aborted while waiting', async (t) => {
    const keys: string[] = [];
    const gate = new EventTarget();
    const opened = once(gate, 'open');
    const server = await fakeServer((stream, _, headers) => {
      keys.push(String(headers['name']));
      void opened.then(() => succeed(stream));
    });
    const client = clientOf(t, server, { callsMax: 1 });
    const stop = new AbortController();
    const put = (name: string, options = {}) =>
      client.call(SERVICES['etcdserverpb.KV'].Put, { key: Buffer.from('a') }, { metadata: { name }, ...options });
    const puts = [put('a'), put('b')];
    const ended = [put('late', { deadlineMs: 20 }), put('stopped', { signal: stop.signal })].map(failure);
    puts.push(put('c'));
    stop.abort();
    const codes = (await Promise.all(ended)).map(({ code, outcome }) => `${code} ${outcome}`);
    assert.deepEqual(codes, ['busy rejected', 'cancelled rejected']);
    gate.dispatchEvent(new Event('open'));
    await Promise.all(puts);
    assert.deepEqual(keys, ['a', 'b', 'c']);
  });

  test('a call is rejected immediately if open watches have used up the callsMax limit', async (t) => {
    const client = clientOf(t, await answeringServer(() => ({ created: true })), { callsMax: 1 });
    await storeOf(client).watch().batches().next();
    await assert.rejects(storeOf(client).kv.get('a', { deadlineMs: 600_000 }), { code: 'busy' });
  });

  test("watches and calls still work when there are more watches than a proxy's stream limit allows", async (t) => {
    const options = { settings: { maxConcurrentStreams: 4 } };
    const client = clientOf(t, await answeringServer(() => ({ created: true }), options));
    const streams = streamsOf(t, client);
    const watches = Array.from({ length: 14 }, () => storeOf(client).watch());
    await Promise.all(watches.map((watch) => watch.batches().next()));
    await Promise.all(Array.from({ length: 20 }, () => storeOf(client).kv.put('a', 'b')));
    assert.equal(streams(), watches.length);
  });

  test('lock() gets a new lease if its first lease expires before the lock is acquired', async (t) => {
    let grants = 0n;
    const server = await answeringServer((method) => {
      if (method === 'LeaseGrant') return { ID: (grants += 1n), TTL: 1 };
      if (method === 'LeaseRevoke') return {};
      const joined = { succeeded: true, header: { revision: 2 }, responses: [{ responseRange: { count: 0 } }] };
      return method === 'Txn' && grants > 1n ? joined : undefined;
    });
    const { signal } = await new ClientStore(clientOf(t, server)).lock('a', { ttlMs: 1_000 });
    await waitUntil(() => signal.aborted, 'the second lease runs out too');
    assert.throws(() => signal.throwIfAborted(), { kind: 'lock-lost', name: 'StoreError' });
  });
});
