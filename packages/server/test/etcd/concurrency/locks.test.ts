/** Tests the Lock and Election services over gRPC: [E42] and [E43]. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type LeaderResponse, type MessageInit, SERVICES } from '@quorate/proto';
import {
  assertEtcdError,
  bytes,
  call,
  metadataOf,
  type RunningEtcd,
  runEtcd,
  text,
  until,
  yieldEventLoop,
} from '@quorate/testkit/servers/server';

const { Lock, Unlock } = SERVICES['v3lockpb.Lock'];
const { Campaign, Proclaim, Leader, Resign, Observe } = SERVICES['v3electionpb.Election'];
const { LeaseGrant, LeaseRevoke, LeaseLeases, LeaseTimeToLive } = SERVICES['etcdserverpb.Lease'];
const { Range, DeleteRange } = SERVICES['etcdserverpb.KV'];

const NAME = bytes('name');
const UNKNOWN = 2;

async function lease(server: RunningEtcd, ID: bigint): Promise<bigint> {
  await call(server, LeaseGrant, { ID, TTL: 60 });
  return ID;
}

async function keys(server: RunningEtcd): Promise<readonly string[]> {
  const { kvs } = await call(server, Range, { key: bytes('\0'), rangeEnd: bytes('\0') });
  return kvs.map(({ key }) => text(key));
}

const watchers = (server: RunningEtcd): number => server.member.metrics().watchers;

test('waiting clients acquire a lock in the order in which they requested it', async (t) => {
  const server = await runEtcd(t);
  for (const id of [0xaan, 1n, 2n]) await lease(server, id);
  const first = await call(server, Lock, { name: NAME, lease: 0xaan });
  assert.equal(text(first.key), 'name/aa');
  assert.equal(first.header?.revision, 2);
  const order: string[] = [];
  const second = call(server, Lock, { name: NAME, lease: 1n }).then((reply) => order.push(text(reply.key)));
  await until(() => watchers(server) === 1);
  const third = call(server, Lock, { name: NAME, lease: 2n }).then((reply) => order.push(text(reply.key)));
  await until(() => watchers(server) === 2);
  await call(server, Unlock, { key: first.key });
  await second;
  assert.deepEqual(order, ['name/1']);
  await call(server, LeaseRevoke, { ID: 1n });
  await third;
  assert.deepEqual(order, ['name/1', 'name/2']);
  assert.equal(watchers(server), 0);
});

test('a held lock does not block calls with the same lease or calls for other locks', async (t) => {
  const server = await runEtcd(t);
  await lease(server, 1n);
  for (const _ of [0, 1]) assert.equal(text((await call(server, Lock, { name: NAME, lease: 1n })).key), 'name/1');
  assert.equal(text((await call(server, Lock, { name: bytes('nam'), lease: 1n })).key), 'nam/1');
});

test('the remaining waiters keep their order when a waiter leaves the middle of the queue', async (t) => {
  const server = await runEtcd(t);
  for (const id of [1n, 2n, 3n]) await lease(server, id);
  const first = await call(server, Lock, { name: NAME, lease: 1n });
  const second = assertEtcdError(call(server, Lock, { name: NAME, lease: 2n }), 'SessionExpired');
  await until(() => watchers(server) === 1);
  let isThirdThere = false;
  const third = call(server, Lock, { name: NAME, lease: 3n }).then(() => {
    isThirdThere = true;
  });
  await until(() => watchers(server) === 2);
  await call(server, DeleteRange, { key: bytes('name/2') });
  await yieldEventLoop();
  assert.equal(isThirdThere, false, 'it waits for the first now');
  assert.equal(watchers(server), 2);
  await call(server, Unlock, { key: first.key });
  await third;
  await second;
});

test('a Lock call without a lease gets a 60-second lease from the server', async (t) => {
  const server = await runEtcd(t);
  const { key } = await call(server, Lock, { name: NAME });
  const [only] = (await call(server, LeaseLeases, {})).leases;
  assert.equal(text(key), `name/${only?.ID.toString(16)}`);
  const { grantedTTL, keys: attached } = await call(server, LeaseTimeToLive, { ID: only?.ID ?? 0n, keys: true });
  assert.deepEqual([grantedTTL, attached.map(text)], [60, [text(key)]]);
});

test('a client that disconnects while it waits loses its place in the queue', async (t) => {
  const server = await runEtcd(t);
  for (const id of [1n, 2n]) await lease(server, id);
  await call(server, Lock, { name: NAME, lease: 1n });
  const cancelled = server.client.makeUnaryRequest(
    Lock.path,
    (request: MessageInit<{ name: Uint8Array; lease: bigint }>) => Buffer.from(Lock.request.encode(request)),
    (buffer: Buffer) => Lock.response.decode(buffer),
    { name: NAME, lease: 2n },
    () => {},
  );
  await until(() => watchers(server) === 1);
  assert.deepEqual(await keys(server), ['name/1', 'name/2']);
  cancelled.cancel();
  await until(() => watchers(server) === 0);
  assert.deepEqual(await keys(server), ['name/1']);
});

test('lock errors have the gRPC code Unknown, as in etcd', async (t) => {
  const server = await runEtcd(t);
  await assertEtcdError(call(server, Lock, { name: NAME, lease: 5n }), 'LeaseNotFound', UNKNOWN);
  await assertEtcdError(call(server, Unlock, {}), 'EmptyKey', UNKNOWN);
  await assertEtcdError(call(server, Campaign, { name: NAME, lease: 5n }), 'LeaseNotFound', UNKNOWN);
  await assertEtcdError(call(server, Proclaim, { leader: { name: NAME } }), 'EmptyKey', UNKNOWN);
  await assertEtcdError(call(server, Resign, { leader: { name: NAME } }), 'EmptyKey', UNKNOWN);
  await assertEtcdError(call(server, Proclaim, {}), 'MissingElectionLeader');
  await assertEtcdError(call(server, Resign, {}), 'MissingElectionLeader');
  await assertEtcdError(call(server, Leader, { name: NAME }), 'ElectionNoLeader');
});

test('the next candidate takes over when the elected leader resigns', async (t) => {
  const server = await runEtcd(t);
  for (const id of [1n, 2n]) await lease(server, id);
  const won = await call(server, Campaign, { name: NAME, lease: 1n, value: bytes('one') });
  const leader = won.leader;
  assert.deepEqual([text(leader?.name), text(leader?.key), leader?.rev, leader?.lease], ['name', 'name/1', 2, 1n]);
  const next = call(server, Campaign, { name: NAME, lease: 2n, value: bytes('two') });
  await until(() => watchers(server) === 1);
  assert.equal(text((await call(server, Leader, { name: NAME })).kv?.value), 'one');
  const proclaimed = await call(server, Proclaim, { leader, value: bytes('more') });
  assert.equal(proclaimed.header?.revision, 4);
  assert.equal(text((await call(server, Leader, { name: NAME })).kv?.value), 'more');
  await call(server, Resign, { leader });
  assert.equal(text((await next).leader?.key), 'name/2');
  await assertEtcdError(call(server, Proclaim, { leader, value: bytes('late') }), 'ElectionNotLeader');
  await call(server, Resign, { leader });
  assert.equal(text((await call(server, Leader, { name: NAME })).kv?.value), 'two');
});

test('an election leader can update its value by campaigning again', async (t) => {
  const server = await runEtcd(t);
  await lease(server, 1n);
  const first = await call(server, Campaign, { name: NAME, lease: 1n, value: bytes('one') });
  const again = await call(server, Campaign, { name: NAME, lease: 1n, value: bytes('two') });
  assert.equal(again.leader?.rev, first.leader?.rev);
  assert.equal(text((await call(server, Leader, { name: NAME })).kv?.value), 'two');
});

test('a candidate is not elected if its lease ends while it is waiting', async (t) => {
  const server = await runEtcd(t);
  for (const id of [1n, 2n]) await lease(server, id);
  const { leader } = await call(server, Campaign, { name: NAME, lease: 1n });
  const second = assertEtcdError(call(server, Campaign, { name: NAME, lease: 2n }), 'ElectionNotLeader');
  await until(() => watchers(server) === 1);
  await call(server, LeaseRevoke, { ID: 2n });
  await call(server, Resign, { leader });
  await second;
});

test('observers are notified of each new leader and each proclaimed value', async (t) => {
  const server = await runEtcd(t);
  for (const id of [1n, 2n]) await lease(server, id);
  const told: LeaderResponse[] = [];
  const stream = server.client.makeServerStreamRequest(
    Observe.path,
    (request: MessageInit<{ name: Uint8Array }>) => Buffer.from(Observe.request.encode(request)),
    (buffer: Buffer) => Observe.response.decode(buffer),
    { name: NAME },
    metadataOf({}),
  );
  stream.on('data', (response: LeaderResponse) => told.push(response));
  stream.on('error', () => {});
  await until(() => watchers(server) === 1);
  const { leader } = await call(server, Campaign, { name: NAME, lease: 1n, value: bytes('one') });
  await until(() => told.length === 1);
  await call(server, Proclaim, { leader, value: bytes('more') });
  await until(() => told.length === 2);
  const second = call(server, Campaign, { name: NAME, lease: 2n, value: bytes('two') });
  await until(() => watchers(server) === 2);
  await call(server, Resign, { leader });
  await second;
  await until(() => told.length === 3);
  assert.deepEqual(
    told.map(({ kv, header }) => [text(kv?.key), text(kv?.value), header?.revision]),
    [
      ['name/1', 'one', 2],
      ['name/1', 'more', 3],
      ['name/2', 'two', 5],
    ],
  );
  stream.cancel();
  await until(() => watchers(server) === 0);
});

test('when the server stops, waiting calls end with an error', async (t) => {
  const server = await runEtcd(t);
  for (const id of [1n, 2n]) await lease(server, id);
  await call(server, Lock, { name: NAME, lease: 1n });
  const waiting = assertEtcdError(call(server, Lock, { name: NAME, lease: 2n }), 'Stopped');
  await until(() => watchers(server) === 1);
  server.etcd.beginStop();
  await waiting;
  assert.equal(watchers(server), 0);
});
