/** Tests a client that has one address for several members: a balancer's, or a name's. */

import assert from 'node:assert/strict';
import dns from 'node:dns';
import { Socket } from 'node:net';
import { describe, type TestContext, test } from 'node:test';
import { GRPC_CODES } from '@quorate/proto';
import { rotatingLookup } from '@quorate/runtime/lookups';
import { freePorts, waitUntil } from '@quorate/testkit';
import { storeOf } from '@quorate/testkit/common/store-of';
import { Link } from '@quorate/testkit/servers/link';
import { Client } from '../src/index.js';
import { searchOnce } from '../src/search.js';
import { failure } from './failure.js';
import { answeringServer, Refusal } from './fake-server.js';

const NO_LEADER = new Refusal(GRPC_CODES.UNAVAILABLE, 'etcdserver: no leader');

/** Starts a member behind a link. It gives its id as its revision. */
async function member(t: TestContext, id: number) {
  const state = { seen: [] as string[], refuses: (_method: string): boolean => false };
  const server = await answeringServer((method) => {
    state.seen.push(method);
    return state.refuses(method) ? NO_LEADER : { header: { memberId: BigInt(id), revision: id }, ID: 1n, TTL: 6 };
  });
  const link = await Link.to(server.endpoint);
  t.after(() => Promise.all([link.close(), server.stop()]));
  return Object.assign(state, { link });
}

/**
 * Connects a client through a balancer that gives each connection to the next of `targets`, and all later ones to the
 * last.
 */
async function behindBalancer(t: TestContext, ...targets: readonly { readonly link: Link }[]) {
  const counts = { dials: 0 };
  const balancer = await Link.to(() => (targets[counts.dials++] ?? targets.at(-1))?.link.endpoint);
  const endpoints = [balancer.endpoint];
  const client = new Client({ endpoints, callTimeoutMs: 20_000, keepAliveMs: 600_000, backoffMaxMs: 50 });
  t.after(() => client.close().then(() => balancer.close()));
  await storeOf(client).kv.get('a');
  return { client, counts };
}

describe('members behind a single address', { concurrency: true, timeout: 30_000 }, () => {
  test('a client keeps reconnecting until it reaches a member that has a leader', async (t) => {
    const [cutOff, sound] = [await member(t, 1), await member(t, 2)];
    const { client } = await behindBalancer(t, cutOff, cutOff, sound);
    cutOff.refuses = (method) => method !== 'Status';
    assert.equal((await storeOf(client).kv.put('a', '1')).revision, 2);
    await waitUntil(() => cutOff.link.connections === 0, 'the old connections are closed');
  });

  test('a client switches away from an unresponsive member without losing its lease', async (t) => {
    const [frozen, sound] = [await member(t, 1), await member(t, 2)];
    const { client } = await behindBalancer(t, frozen, frozen, sound);
    const { signal } = await storeOf(client).leases.grant(6);
    frozen.link.isSilent = true;
    assert.equal((await storeOf(client).kv.range({})).revision, 2);
    await waitUntil(() => sound.seen.includes('LeaseKeepAlive') || signal.aborted, 'the lease is renewed or lost');
    assert.equal(signal.aborted, false);
  });

  test('a client does not switch to a member that rejects requests', async (t) => {
    const [own, other] = [await member(t, 1), await member(t, 2)];
    const { client } = await behindBalancer(t, own, other);
    other.refuses = () => true;
    own.refuses = () => other.seen.length < 2;
    assert.equal((await storeOf(client).kv.range({})).revision, 1);
  });

  test('a burst of rejected calls causes only a few reconnections', async (t) => {
    const lone = await member(t, 1);
    const { client, counts } = await behindBalancer(t, lone);
    lone.refuses = (method) => method !== 'Status' && counts.dials < 3;
    await Promise.all(Array.from({ length: 100 }, () => storeOf(client).kv.get('a')));
    assert.ok(counts.dials < 10, `${counts.dials} connections`);
    await waitUntil(() => lone.link.connections === 1, 'the spare connections are closed');
  });

  test('a slow upload to a single server is not restarted', async (t) => {
    const [slow, same] = [await member(t, 1), await member(t, 1)];
    const { client } = await behindBalancer(t, slow, same);
    slow.link.isSilent = true;
    const read = storeOf(client).kv.get('k'.repeat(20_000));
    await waitUntil(() => same.seen.length >= 2, 'the client has looked twice');
    slow.link.isSilent = false;
    await read;
    assert.deepEqual(new Set(same.seen), new Set(['Status']));
  });
});

test('concurrent connection attempts to the same host name share a DNS lookup', async (t) => {
  const lookup = t.mock.method(dns, 'lookup', () => undefined);
  const client = new Client({ endpoints: ['slow.invalid:1'], connectTimeoutMs: 5, backoffMs: 1 });
  t.after(() => client.close());
  for (const _ of [0, 1]) {
    assert.equal((await failure(storeOf(client).kv.get('a', { deadlineMs: 100 }))).kind, 'unavailable');
  }
  assert.equal(lookup.mock.callCount(), 1);
});

test('successive connection attempts rotate through the IP addresses of a host name', (t) => {
  const all = ['127.0.0.1', '127.0.0.2', '::1'].map((address) => ({ address, family: address === '::1' ? 6 : 4 }));
  t.mock.method(dns, 'lookup', (_: string, __: object, done: (error: null, found: object) => void) => done(null, all));
  const orders: unknown[] = [];
  for (const dials of [0, 1, 2]) rotatingLookup(dials)('many.invalid', { all: true }, (_, found) => orders.push(found));
  assert.deepEqual(orders, [all, [all[1], all[0], all[2]], all]);
});

test('a failed connection attempt reports the error for each IP address', async (t) => {
  const all = [
    { address: '127.0.0.1', family: 4 },
    { address: '::1', family: 6 },
  ];
  const client = new Client({ endpoints: [`two.invalid:${(await freePorts(1))[0]}`], connectTimeoutMs: 60_000 });
  t.after(() => client.close());
  t.mock.method(dns, 'lookup', (_: string, __: object, done: (error: null, found: object) => void) =>
    setImmediate(done, null, all),
  );
  const dials = t.mock.method(Socket.prototype, 'connect');
  for (const _ of [0, 1]) await assert.rejects(searchOnce(client), /connect E\w+ 127\.0\.0\.1:\d+, connect E\w+ ::1/);
  const isPatient = dials.mock.calls.map((call) => JSON.stringify(call.arguments).includes('AttemptTimeout":30000'));
  assert.deepEqual(isPatient, [false, true]);
});
