/** Counts the requests that each of three members receives. The client's first endpoint, its home, is a follower. */

import assert from 'node:assert/strict';
import { after, before, type TestContext, test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { systemClock } from '@quorate/api';
import { waitUntil } from '@quorate/testkit';
import { storeOf } from '@quorate/testkit/common/store-of';
import { STEADY_FLAGS } from '@quorate/testkit/processes/etcd-servers';
import { Link } from '@quorate/testkit/servers/link';
import { Client, ClientStore, connect } from '../src/index.js';
import { Endpoint } from '../src/transport/endpoint.js';
import { type Servers, startServers } from './servers.js';

let servers: Servers;
let operator: Client;
before(async () => {
  servers = await startServers('quorate', { members: 3, flags: STEADY_FLAGS });
  operator = new Client({ endpoints: servers.endpoints });
});
after(async () => {
  await operator.close();
  await servers.stop();
});

interface Roles {
  readonly home: string;
  readonly other: string;
  readonly leader: string;
}

function roles(): Promise<Roles> {
  return waitUntil(async () => {
    const all = await Promise.all(servers.endpoints.map((endpoint) => operator.maintenance.status({ endpoint })));
    const leader = servers.endpoints.find((_, at) => all.every(({ leaderId }) => leaderId === all[at]?.memberId));
    const [home = '', other = ''] = servers.endpoints.filter((endpoint) => endpoint !== leader);
    return leader === undefined ? undefined : { home, other, leader };
  }, 'all members know the leader');
}

async function requestsAt(endpoint: string): Promise<number> {
  const lines = (await (await fetch(`http://${endpoint}/metrics`)).text()).matchAll(
    /^grpc_server_started_total.*etcdserverpb\.KV.* (\d+)$/gm,
  );
  return [...lines].reduce((sum, [, count]) => sum + Number(count), 0);
}

/**
 * Repeats a call until the members receive so many requests for it. The search for the leader runs in the background.
 */
async function takes(expected: Readonly<Record<string, number>>, call: () => Promise<unknown>): Promise<void> {
  let counts: readonly number[] = [];
  const isExpected = async (): Promise<boolean> => {
    const earlier = await Promise.all(servers.endpoints.map(requestsAt));
    await call();
    counts = (await Promise.all(servers.endpoints.map(requestsAt))).map((count, at) => count - (earlier[at] ?? 0));
    return isDeepStrictEqual(
      counts,
      servers.endpoints.map((endpoint) => expected[endpoint] ?? 0),
    );
  };
  await waitUntil(isExpected, `${String(call)} takes ${JSON.stringify(expected)}`, { evidence: () => counts.join() });
}

async function linkTo(t: TestContext, endpoint: string, delayMs: number): Promise<Link> {
  const link = await Link.to(endpoint);
  link.delayMs = delayMs;
  t.after(() => link.close());
  return link;
}

async function connected(t: TestContext, ...endpoints: string[]): Promise<ClientStore> {
  const store = await connect(endpoints);
  t.after(() => store.close());
  return store;
}

/**
 * Connects a store whose writes go to the leader. The home is far away, so that a busy machine cannot make the leader
 * look farther.
 */
async function routed(t: TestContext): Promise<Roles & { readonly store: ClientStore; readonly toLeader: Link }> {
  const { home, other, leader } = await roles();
  const [toHome, toLeader] = [await linkTo(t, home, 30), await linkTo(t, leader, 0)];
  const store = new ClientStore(new Client({ endpoints: [toHome.endpoint, other, toLeader.endpoint] }));
  t.after(() => store.close());
  // A client takes another home for good if the first stalls for half a second, while it connects or later.
  t.mock.getter(Endpoint.prototype, 'isUnresponsive', () => false);
  await store.client.maintenance.status({ endpoint: toHome.endpoint });
  await takes({ [leader]: 1 }, () => store.kv.put('a', '1'));
  return { home, other, leader, store, toLeader };
}

test('writes go to the leader and reads to the preferred endpoint, with no extra requests', async (t) => {
  const { store, home, leader } = await routed(t);
  await takes({ [home]: 1 }, () => store.kv.get('a'));
  await takes({ [leader]: 1 }, () => store.rateLimit('limit', { count: 100, perMs: 1_000 }));
  await takes({ [leader]: 2 }, () => store.lock('lock', () => {}));
  await takes({ [home]: 1, [leader]: 1 }, () =>
    store
      .value('count')
      .json({ initial: 0 })
      .update((count) => count + 1),
  );
  await takes({ [home]: 1, [leader]: 1 }, () =>
    store.transact(async (tx) => {
      await Promise.all(Array.from({ length: 50 }, (_, at) => tx.get(`key ${at}`)));
      tx.put('a', '1');
    }),
  );
});

test('a write to a watched key goes through the member that serves the watch', async (t) => {
  const { store, home, leader } = await routed(t);
  const cache = await store.cache({ prefix: 'cached/' });
  await takes({ [home]: 1 }, () => store.kv.put('cached/a', '1'));
  await takes({ [leader]: 1 }, () => store.kv.put('a', '1'));
  await takes({ [home]: 1 }, () => store.transact((tx) => tx.delete('cached/a')));
  await cache.close();
  await takes({ [leader]: 1 }, () => store.kv.put('cached/a', '1'));
});

test("a new watch starts after the client's own latest write", async (t) => {
  const { home, leader } = await roles();
  const store = await connected(t, home, leader);
  // A follower learns of a commit a moment after the client, so most rounds find the home behind.
  for (let round = 0; round < 30; round++) {
    await store.kv.put('own', '1');
    const batches = store.watch({ key: 'own' }).batches();
    await batches.next();
    const { revision } = await storeOf(operator).kv.put('own', '2');
    assert.deepEqual(
      (await batches.next()).value?.events.map(({ keyValue }) => keyValue.modRevision),
      [revision],
    );
    await batches.return();
  }
});

test('writes go to the new leader after a leader change', async (t) => {
  const { store, other } = await routed(t);
  await operator.maintenance.moveLeader((await operator.maintenance.status({ endpoint: other })).memberId);
  await takes({ [other]: 1 }, () => store.kv.put('a', '1'));
});

test('writes fall back to the preferred endpoint when the leader stops responding', async (t) => {
  const { store, home, toLeader } = await routed(t);
  toLeader.isSilent = true;
  assert.equal(await store.kv.increment('counter'), 1);
  await takes({ [home]: 1 }, () => store.kv.put('a', '1'));
});

test('only the first read in a transaction needs a quorum', async (t) => {
  const { home, other, leader } = await roles();
  const store = await connected(t, home);
  await store.kv.put('b', '2');
  const signalOthers = (signal: NodeJS.Signals): void => {
    for (const endpoint of [other, leader]) servers.signal(servers.endpoints.indexOf(endpoint), signal);
  };
  t.after(() => signalOthers('SIGCONT'));
  // The first read vouches for the later ones only for a second.
  const nowMs = systemClock.nowMs();
  t.mock.method(systemClock, 'nowMs', () => nowMs);
  const found = await store.transact(async (tx) => {
    await tx.get('a');
    signalOthers('SIGSTOP');
    return [await tx.get('b'), ...(await tx.range({ prefix: 'b' })).keyValues];
  });
  assert.deepEqual(
    found.map((one) => String(one?.value)),
    ['2', '2'],
  );
});
