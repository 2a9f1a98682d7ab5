/** Provokes failures at each kind of store, and describes their errors. failures.txt has the expected descriptions. */

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { op, type Store, StoreError, when } from '@quorate/api';
import { Client, op as clientOp, connect } from '@quorate/client';
import { connect as connectFromBrowser } from '@quorate/client/browser';
import { open } from '@quorate/library/sharing/open';
import type { MemberStore } from '@quorate/member';
import { restore } from '@quorate/member';
import { testStore } from '@quorate/member/test-store';
import { EtcdServers, freePorts, QUORATE_ETCD } from '@quorate/testkit';
import { waitUntil } from '@quorate/testkit/common/waiting';
import { testStoreIn } from './local-stores.js';
import { openClients } from './stores.js';

/** The description of each failure's error, by the failure's name. */
export type Results = Map<string, string>;

/** Registers a step that undoes a setup. */
type After = (step: () => unknown) => void;
type Calls<Target> = Readonly<Record<string, (target: Target) => unknown>>;

const MiB = 1024 * 1024;
const QUOTA_BYTES = 16 * MiB;
const SHORT = { deadlineMs: 300 };
const NO_LEASE = 4711n;

/** Passes a value that the types forbid. */
const wrong = (value: unknown): never => value as never;

async function record<Target>(results: Results, target: Target, calls: Calls<Target>): Promise<void> {
  for (const [name, call] of Object.entries(calls)) {
    try {
      await call(target);
      results.set(name, 'succeeds');
    } catch (error) {
      results.set(name, error instanceof StoreError ? `${error.code} ${error.kind} ${error.outcome}` : String(error));
    }
  }
}

function abortedAfterStart(call: (signal: AbortSignal) => Promise<unknown>): Promise<unknown> {
  const stop = new AbortController();
  const begun = call(stop.signal);
  stop.abort();
  return begun;
}

const ARGUMENTS: Calls<Store> = {
  'get() of a number': ({ kv }) => kv.get(wrong(5)),
  'get() of the empty key': ({ kv }) => kv.get(''),
  'put() of the empty key': ({ kv }) => kv.put('', 'x'),
  'create() of the empty key': ({ kv }) => kv.create('', 'x'),
  'compareAndSet() of the empty key': ({ kv }) => kv.compareAndSet('', 0, 'x'),
  'delete() of the empty key': ({ kv }) => kv.delete(''),
  'increment() of the empty key': ({ kv }) => kv.increment(''),
  'expire() of the empty key': ({ kv }) => kv.expire('', 1_000),
  'put() of an object': ({ kv }) => kv.put('a', wrong({})),
  'put() with an unknown option': ({ kv }) => kv.put('a', 'x', wrong({ ttl: 5 })),
  'put() with a TTL and a lease': ({ kv }) => kv.put('a', 'x', wrong({ ttlMs: 1_000, lease: 5n })),
  'put() with previous and once': ({ kv }) => kv.put('a', 'x', { previous: true, once: 'id' }),
  'range() with two selections': ({ kv }) => kv.range(wrong({ prefix: 'a', from: 'b' })),
  'deleteRange() without a selection': ({ kv }) => kv.deleteRange(wrong({})),
  'compact() of a fraction': ({ kv }) => kv.compact(1.5),
  'grant() without a TTL': ({ leases }) => leases.grant(wrong({})),
  'revoke() of a number': ({ leases }) => leases.revoke(wrong(5)),
  'watch() with an unknown option': (store) => store.watch(wrong({ prefx: 'a' })),
  'a transaction with a wrong operation': (store) => store.txn().do(wrong({})).commit(),
  'a transaction that puts a key twice': (store) => store.txn().do(op.put('a', '1'), op.put('a', '2')).commit(),
  'lock() without a name': (store) => store.lock(''),
  'add() of bytes': (store) => store.queue('q').add(Buffer.of(1)),
};

const BOUNDS: Calls<Store> = {
  'get() with a negative deadline': ({ kv }) => kv.get('a', { deadlineMs: -1 }),
  'put() with a negative deadline': ({ kv }) => kv.put('a', 'x', { deadlineMs: -1 }),
  'increment() with a negative deadline': ({ kv }) => kv.increment('n', { deadlineMs: -1 }),
  'kv.txn() with a negative deadline': ({ kv }) => kv.txn().do(op.put('a', 'x')).commit({ deadlineMs: -1 }),
  'store.txn() with a negative deadline': (store) => store.txn().do(op.put('a', 'x')).commit({ deadlineMs: -1 }),
  'put() with a deadline that is no number': ({ kv }) => kv.put('a', 'x', { deadlineMs: Number.NaN }),
  'put() with a deadline of 0': ({ kv }) => kv.put('a', 'x', { deadlineMs: 0 }),
  'get() with an aborted signal': ({ kv }) => kv.get('a', { signal: AbortSignal.abort() }),
  'put() with an aborted signal': ({ kv }) => kv.put('a', 'x', { signal: AbortSignal.abort() }),
  'put() that is aborted at once': ({ kv }) => abortedAfterStart((signal) => kv.put('aborted', 'x', { signal })),
  'lock() with an aborted signal': (store) => store.lock('lock', { signal: AbortSignal.abort() }),
};

const REFUSALS: Calls<Store> = {
  'a value of 5 MiB': ({ kv }) => kv.put('large', Buffer.alloc(5 * MiB)),
  'a transaction with 2,000 puts': (store) =>
    store
      .txn()
      .do(...Array.from({ length: 2_000 }, (_, at) => op.put(`many/${at}`, '')))
      .commit(),
  'get() of a future revision': ({ kv }) => kv.get('a', { revision: 1e6 }),
  'compact() of a future revision': ({ kv }) => kv.compact(1e6),
  'get() of a compacted revision': async ({ kv }) => {
    for (const value of ['1', '2']) await kv.put('text', value);
    await kv.compact((await kv.put('text', 'words')).revision);
    await kv.get('text', { revision: 1 });
  },
  'watch() from a compacted revision': async (store) => {
    for await (const _ of store.watch({ key: 'text', startRevision: 1 })) return;
  },
  'put() with a missing lease': ({ kv }) => kv.put('a', 'x', { lease: NO_LEASE }),
  'revoke() of a missing lease': ({ leases }) => leases.revoke(NO_LEASE),
  'grant() of an existing lease': async ({ leases }) => {
    for (const _ of [1, 2]) await leases.grant({ id: 7n, ttlMs: 600_000, keepAlive: false });
  },
  'keepLease for a missing key': ({ kv }) => kv.put('missing', 'x', { keepLease: true }),
  'increment() of a text': ({ kv }) => kv.increment('text'),
  'merge() into a text': ({ kv }) => kv.merge('text', { a: 1 }),
  'increment() beyond its bound': ({ kv }) => kv.increment('stock', { by: -1, min: 0 }),
  'lock() of a held lock': (store) => store.lock('held', () => store.lock('held', { waitMs: 0 })),
  'put() with the fence of a released lock': async (store) =>
    await store.kv.put('a', 'x', { fence: await store.lock('released', (lock) => lock) }),
  'a once id with another input': async (store) => {
    for (const input of [1, 2]) await store.transact((tx) => tx.put('paid', 'x'), { once: { id: 'pay', input } });
  },
};

const FULL: Calls<Store> = {
  'put() that fills the store': async ({ kv }) => {
    for (let at = 0; at < 64; at += 1) await kv.put(`filler/${at}`, Buffer.alloc(MiB));
  },
  'put() at a full store': ({ kv }) => kv.put('more', Buffer.alloc(MiB)),
};

const OUTAGE: Calls<Store> = {
  'get() in an outage': ({ kv }) => kv.get('a', SHORT),
  'put() in an outage': ({ kv }) => kv.put('a', 'x', SHORT),
  'lock() in an outage': (store) => store.lock('lock', SHORT),
};

const CLOSED: Calls<Store> = {
  'get() after close()': ({ kv }) => kv.get('a'),
  'put() after close()': ({ kv }) => kv.put('a', 'x'),
  'grant() after close()': ({ leases }) => leases.grant(10),
  'lock() after close()': (store) => store.lock('lock'),
};

/** The user lacks the permission for these keys. */
const DENIED: Calls<Pick<Store, 'kv'>> = {
  'get() without permission': ({ kv }) => kv.get('quorate/secret'),
  'put() without permission': ({ kv }) => kv.put('quorate/secret', 'x'),
};

/** `cutOff` ends the store's quorum or its server. */
async function recordAll(results: Results, store: Store, cutOff?: () => Promise<unknown>): Promise<void> {
  try {
    await record(results, store, { ...ARGUMENTS, ...BOUNDS, ...REFUSALS, ...FULL });
    if (cutOff !== undefined) {
      await cutOff();
      // The first call may still find a connection, and its outcome depends on the timing.
      await store.kv.get('a', SHORT).catch(() => {});
      await record(results, store, OUTAGE);
    }
  } finally {
    await store.close({ timeoutMs: 100 });
  }
  await record(results, store, CLOSED);
}

function directory(after: After): string {
  const dir = mkdtempSync(path.join(tmpdir(), 'quorate-failures-'));
  after(() => rmSync(dir, { recursive: true, force: true }));
  return dir;
}

async function atMember(results: Results, after: After): Promise<void> {
  const [dir, other] = [directory(after), directory(after)];
  const peer = { listen: `127.0.0.1:${(await freePorts(1))[0]}` };
  const store = await open({ dir, peer, name: 'a', quotaBytes: QUOTA_BYTES });
  const file = path.join(other, 'file');
  writeFileSync(file, 'no backup');

  const joining = (join: () => Promise<unknown>): Promise<unknown> =>
    open({ dir: directory(after), name: 'b', peer: { listen: '127.0.0.1:0' }, join: wrong(join) });
  await record(results, undefined, {
    'open() with an unknown option': () => open(wrong({ dir: other, quota: 1 })),
    'open() of a directory in use': () => open({ dir }),
    'open() of a file': () => open({ dir: file }),
    'open() with a port in use': () => open({ dir: directory(after), peer }),
    'open() with an aborted signal': () => open({ dir: directory(after), signal: AbortSignal.abort() }),
    'open() whose join throws': () => joining(() => Promise.reject(new Error('nobody there'))),
    'open() whose join fails at a member': () => joining(() => store.cluster.promote(99)),
    'open() whose join fails in a recipe': () => joining(() => store.kv.put('a', '', { lease: NO_LEASE })),
    'open() whose join fails at a client': () =>
      joining(() => connect({ endpoints: ['127.0.0.1:1'], callTimeoutMs: 100 })),
    'restore() of a wrong file': () => restore({ source: Buffer.from('no backup'), dir: directory(after) }),
    'saveSnapshot() over a file': () => store.saveSnapshot(file),
    'remove() of an unknown member': () => store.cluster.remove(99),
    'grantRole() to an unknown user': () => store.auth.grantRole('nobody', 'root'),
  });
  await recordAll(results, store);

  const secured = await open({ dir: directory(after), auth: { rootPassword: 'a good password' } });
  after(() => secured.close());
  await record(results, { kv: wrong(secured.auth.kvOf('nobody')) }, DENIED);

  const cluster = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  const pair = await Promise.all(cluster.map((listen) => open({ dir: directory(after), peer: { listen }, cluster })));
  const [alone, gone] = pair as [MemberStore, MemberStore];
  after(() => alone.close({ timeoutMs: 100 }));
  await Promise.all(pair.map((member) => member.ready()));
  await gone.close({ timeoutMs: 100 });
  await waitUntil(() => alone.cluster.status().leaderId === 0, 'the member has lost its leader');
  await record(results, alone, OUTAGE);
}

async function atSharedDirectory(results: Results, after: After): Promise<void> {
  const dir = directory(after);
  await record(results, undefined, {
    'open() with an unknown option': () => open(wrong({ dir, shared: true, quota: 1 })),
    'open() without a host': () => open({ dir, shared: true, host: false, requestTimeoutMs: 300 }),
  });

  const host = await open({ dir, shared: true, quotaBytes: QUOTA_BYTES });
  after(() => host.close());
  await recordAll(results, await open({ dir, shared: true, host: false }), () => host.close());
}

async function atServer(
  results: Results,
  after: After,
  command: readonly string[],
  connectTo: (options: { endpoints: string[]; callTimeoutMs?: number }) => Promise<Store>,
): Promise<void> {
  const servers = await EtcdServers.start({ command, flags: { 'quota-backend-bytes': String(QUOTA_BYTES) } });
  after(() => servers.stop());
  const endpoints = [...servers.endpoints];
  await recordAll(results, await connectTo({ endpoints }), () => servers.stop());
  await record(results, undefined, {
    'connect() without an address': () => connectTo({ endpoints: [] }),
    'connect() without a server': () => connectTo({ endpoints, callTimeoutMs: 300 }),
  });
}

async function atClient(results: Results, after: After, command: readonly string[]): Promise<void> {
  await atServer(results, after, command, connect);

  const opened = await openClients(command, 'with users');
  after(() => opened.close());
  const { store, root, reach } = opened;
  await record(results, store, DENIED);
  await record(results, root.client, {
    'connect() with an unknown option': () => connect(wrong({ ...reach, timeout: 1 })),
    'connect() with a wrong password': () => connect({ ...reach, auth: { user: 'root', password: 'wrong' } }),
    'new Client() with a wrong address': () => new Client({ endpoints: ['no address'] }),
    'op.txn() with a wrong operation': () => clientOp.txn([when.absent('a')], [wrong({})]),
    'call() of no method': (client) => client.call(wrong({}), {}),
    'remove() of an unknown member': ({ cluster }) => cluster.remove(99n),
    'grantRole() to an unknown user': ({ auth }) => auth.grantRole('nobody', 'root'),
  });
}

async function atTestStore(results: Results): Promise<void> {
  await recordAll(results, testStore({ quotaBytes: QUOTA_BYTES }));
  await record(results, testStoreIn('with users'), DENIED);
}

/** The ways to open a store. */
export const WAYS: Readonly<Record<string, (results: Results, after: After) => Promise<void>>> = {
  open: atMember,
  shared: atSharedDirectory,
  connect: (results, after) => atClient(results, after, QUORATE_ETCD),
  browser: (results, after) => atServer(results, after, QUORATE_ETCD, connectFromBrowser),
  etcd: (results, after) => atClient(results, after, ['etcd']),
  testStore: atTestStore,
};
