/** Tests what moves to another endpoint when a member falls silent, and what stays. */

import assert from 'node:assert/strict';
import { describe, type TestContext, test } from 'node:test';
import type { RangeRequest, WatchRequest } from '@quorate/proto';
import { SERVICES } from '@quorate/proto';
import { waitUntil } from '@quorate/testkit';
import { storeOf } from '@quorate/testkit/common/store-of';
import { Link } from '@quorate/testkit/servers/link';
import { Client, ClientStore } from '../src/index.js';
import { failure } from './failure.js';
import { type Answer, answeringServer, type FakeServer, fakeServer } from './fake-server.js';
import { streamsOf } from './streams.js';
import { withoutRequestIds } from './without-request-ids.js';

const PATIENT = { callTimeoutMs: 30_000, keepAliveMs: 600_000, connectTimeoutMs: 600_000 };

/** Starts a server that notes the methods of its requests. */
function start(answer: Answer, methods: string[]): Promise<FakeServer> {
  return answeringServer((method, request) => {
    if (method === 'Status') return {};
    methods.push(method);
    return answer(method, request);
  });
}

/** Two members, of which the first is behind a link. The client has used the first. Only a ping can end a wait. */
async function pair(t: TestContext, first: Answer, second: Answer = first) {
  const seen: readonly [string[], string[]] = [[], []];
  const [one, other] = [await start(first, seen[0]), await start(second, seen[1])];
  const link = await Link.to(one.endpoint);
  const client = new Client({ endpoints: [link.endpoint, other.endpoint], ...PATIENT });
  t.after(() => Promise.all([client.close(), link.close(), one.stop(), other.stop()]));
  await client.maintenance.status({ endpoint: link.endpoint });
  return { client, link, seen, other };
}

function put(revision: number): object {
  return { header: { revision }, events: [{ kv: { key: Buffer.from('a'), modRevision: revision } }] };
}

const resumed: Answer = (method, request) =>
  method === 'Watch' ? put((request as WatchRequest).createRequest?.startRevision ?? 0) : {};
const leases: Answer = (method) => ({ ID: 1n, TTL: method === 'LeaseGrant' ? 9 : 60 });
const grantsOnly: Answer = (method, request) => (method === 'LeaseGrant' ? leases(method, request) : undefined);

describe('failover from an unresponsive member', { concurrency: true, timeout: 30_000 }, () => {
  test('reads and new writes fail over while an in-flight write keeps waiting', async (t) => {
    const { client, link, seen } = await pair(t, () => ({}));
    withoutRequestIds(t, client);
    link.isSilent = true;
    const sent = storeOf(client).kv.put('a', '1');
    const named = client.call(
      SERVICES['etcdserverpb.KV'].Range,
      { key: Buffer.from('a') },
      { endpoint: link.endpoint },
    );
    await storeOf(client).kv.get('a');
    await storeOf(client).kv.delete('a');
    link.isSilent = false;
    await Promise.all([sent, named]);
    assert.deepEqual(seen[1], ['Range', 'DeleteRange']);
  });

  test('queue.add() fails over, because the job ID makes a retry safe', async (t) => {
    const { client, link } = await pair(t, () => ({ succeeded: true }));
    link.isSilent = true;
    assert.equal((await new ClientStore(client).queue('q').add(1, { deadlineMs: 600_000 })).added, true);
  });

  test('calls keep waiting for the original member if no other endpoint responds', async (t) => {
    const seen: string[] = [];
    const member = await start(() => ({}), seen);
    let acceptsConnections = true;
    const link = await Link.to(() => (acceptsConnections ? member.endpoint : undefined));
    const [closed, frozen] = [await Link.to(() => undefined), await Link.to(member.endpoint)];
    const first = new Client({ endpoints: [link.endpoint, closed.endpoint], ...PATIENT });
    const second = new Client({ endpoints: [link.endpoint, frozen.endpoint], ...PATIENT });
    t.after(() => Promise.all([...[first, second, link, closed, frozen].map((one) => one.close()), member.stop()]));
    for (const client of [first, second]) await client.maintenance.status({ endpoint: link.endpoint });
    await storeOf(second).kv.delete('a');

    // A new connection might respond before the old one does, and the client would rightly repeat its read there.
    acceptsConnections = false;
    link.isSilent = true;
    frozen.isSilent = true;
    const calls = [storeOf(second).kv.get('a'), storeOf(first).kv.get('a')];
    await waitUntil(() => frozen.connections > 0, 'the client looks for another member');
    const held = await failure(storeOf(second).kv.put('a', 'late', { deadlineMs: 20 }));
    assert.equal(held.outcome, 'rejected');
    link.isSilent = false;
    await Promise.all(calls);
    assert.deepEqual(seen, ['DeleteRange', 'Range', 'Range']);
  });

  test('a client skips an unresponsive member when it connects', async (t) => {
    const { link, other } = await pair(t, () => ({}));
    link.isSilent = true;
    const client = new Client({ endpoints: [link.endpoint, other.endpoint], connectTimeoutMs: 600_000 });
    t.after(() => client.close());
    assert.equal(await storeOf(client).kv.get('a'), undefined);
  });

  test('watches fail over and resume after their last revision', async (t) => {
    const { client, link } = await pair(t, () => put(7), resumed);
    const events = storeOf(client).watch({ key: 'a', startRevision: 5 })[Symbol.asyncIterator]();
    assert.equal((await events.next()).value?.keyValue.modRevision, 7);
    link.isSilent = true;
    await storeOf(client).kv.get('a');
    assert.equal((await events.next()).value?.keyValue.modRevision, 8);
  });

  test('a watch delays failing over if the other member has compacted the revision that the watch needs', async (t) => {
    const paths: string[] = [];
    const compacted = await fakeServer((stream, path) => {
      paths.push(path.split('/').at(-1) ?? '');
      const status = { 'grpc-status': 11, 'grpc-message': 'etcdserver: mvcc: required revision has been compacted' };
      stream.respond({ ':status': 200, 'content-type': 'application/grpc', ...status }, { endStream: true });
    });
    const { link } = await pair(t, () => put(7));
    const client = new Client({ endpoints: [link.endpoint, compacted.endpoint], keepAliveMs: 600_000 });
    t.after(() => Promise.all([client.close(), compacted.stop()]));
    const streams = streamsOf(t, client);
    const watch = storeOf(client).watch({ key: 'a', startRevision: 5 });
    const events = watch[Symbol.asyncIterator]();
    await events.next();
    const ended = failure(events.next());
    link.isSilent = true;
    await failure(storeOf(client).kv.get('a'));
    await waitUntil(() => paths.length >= 6, 'the watch has looked five times');
    assert.deepEqual([new Set(paths), streams()], [new Set(['Range']), 1]);
    link.cut();
    assert.equal((await ended).code, 'compacted');
  });

  test('lease renewals fail over before the lease expires', async (t) => {
    const { client, link, seen } = await pair(t, leases);
    const { signal } = await storeOf(client).leases.grant(9);
    link.isSilent = true;
    await waitUntil(() => seen[1].length > 0 || signal.aborted, 'the lease is renewed or lost');
    assert.deepEqual(seen[1], ['LeaseKeepAlive']);
  });

  test('lease renewals fail over even if the connection still answers HTTP/2 pings', async (t) => {
    const { client, seen } = await pair(t, grantsOnly, leases);
    const { signal } = await storeOf(client).leases.grant(9);
    await waitUntil(() => seen[1].length > 0 || signal.aborted, 'the lease is renewed or lost');
    assert.deepEqual(seen[1], ['LeaseKeepAlive']);
  });

  test('serializable reads do not return older data after the failover', async (t) => {
    const asked: boolean[] = [];
    const behind: Answer = (_, request) => {
      const { serializable } = request as RangeRequest;
      asked.push(serializable);
      return { header: { memberId: 2n, revision: asked.length === 1 ? 8 : 9 } };
    };
    const { client, link } = await pair(t, () => ({ header: { memberId: 1n, revision: 9 } }), behind);
    await storeOf(client).kv.put('a', '1');
    link.isSilent = true;
    const read = async (): Promise<number> =>
      (await storeOf(client).kv.range({ consistency: 'serializable' })).revision;
    assert.deepEqual([await read(), await read(), asked], [9, 9, [true, false, true]]);
  });
});
