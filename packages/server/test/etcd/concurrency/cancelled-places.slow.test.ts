/**
 * Tests how cancelled calls affect lock and election queues. In some tests, a cancellation arrives only after the same
 * session has rejoined the queue with a new call.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ClientUnaryCall } from '@grpc/grpc-js';
import type { MemberExecutor } from '@quorate/member';
import { type MessageInit, type Method, SERVICES } from '@quorate/proto';
import {
  bytes,
  call,
  executorWith,
  type RunningEtcd,
  runEtcd,
  text,
  until,
  yieldEventLoop,
} from '@quorate/testkit/servers/server';

const { Lock, Unlock } = SERVICES['v3lockpb.Lock'];
const { Campaign, Resign } = SERVICES['v3electionpb.Election'];
const { LeaseGrant } = SERVICES['etcdserverpb.Lease'];
const { Range } = SERVICES['etcdserverpb.KV'];

const NAME = bytes('name');
const CANCELLED = 1;

async function start(
  t: Parameters<typeof runEtcd>[0],
  executor?: (executor: MemberExecutor) => MemberExecutor,
): Promise<RunningEtcd> {
  const server = await runEtcd(t, executor === undefined ? {} : { executor });
  for (const ID of [1n, 2n, 3n]) await call(server, LeaseGrant, { ID, TTL: 60 });
  return server;
}

/** Withholds all watch events while `isPaused` is set, to simulate a stalled member. */
function pausable(): { isPaused: boolean; executor: (executor: MemberExecutor) => MemberExecutor } {
  const pause = {
    isPaused: false,
    executor: (executor: MemberExecutor): MemberExecutor =>
      executorWith(executor, {
        watch: (options, sink) => {
          const isDeaf = pause.isPaused;
          return executor.watch(options, { ...sink, events: (...events) => isDeaf || sink.events(...events) });
        },
      }),
  };
  return pause;
}

interface Begun<Response> {
  readonly call: ClientUnaryCall;
  readonly ended: Promise<Response | number | undefined>;
}

/** Starts a cancellable call. It ends with either the response or an error code. */
function begin<Request, Response>(
  { client }: RunningEtcd,
  method: Method<Request, Response, 'unary'>,
  request: MessageInit<Request>,
): Begun<Response> {
  let begun: ClientUnaryCall | undefined;
  const ended = new Promise<Response | number | undefined>((resolve) => {
    begun = client.makeUnaryRequest(
      method.path,
      (message: MessageInit<Request>) => Buffer.from(method.request.encode(message)),
      (buffer: Buffer) => method.response.decode(buffer),
      request,
      (error, response) => resolve(response ?? error?.code),
    );
  });
  assert.ok(begun);
  return { call: begun, ended };
}

async function keys(server: RunningEtcd): Promise<readonly string[]> {
  const { kvs } = await call(server, Range, { key: bytes('name/'), rangeEnd: bytes('name0') });
  return kvs.map(({ key }) => text(key));
}

const watchers = (server: RunningEtcd): number => server.member.metrics().watchers;

const ended = (server: RunningEtcd, name: string, code: number): number =>
  server.etcd.counts.all().find((count) => count.name === name)?.ended[code] ?? 0;

test('cancelling an old Lock call does not affect a newer call with the same lease', async (t) => {
  const pause = pausable();
  const server = await start(t, pause.executor);
  const first = await call(server, Lock, { name: NAME, lease: 1n });
  pause.isPaused = true;
  const late = begin(server, Lock, { name: NAME, lease: 2n });
  await until(() => watchers(server) === 1);
  pause.isPaused = false;
  await call(server, Unlock, { key: first.key });
  assert.equal(text((await call(server, Lock, { name: NAME, lease: 2n })).key), 'name/2');
  late.call.cancel();
  await until(() => ended(server, 'Lock', CANCELLED) === 1);
  assert.deepEqual(await keys(server), ['name/2']);
  const other = begin(server, Lock, { name: NAME, lease: 3n });
  await until(() => watchers(server) === 1);
  other.call.cancel();
  await other.ended;
});

test('cancelling an old Campaign call does not affect a newer call with the same lease', async (t) => {
  const pause = pausable();
  const server = await start(t, pause.executor);
  const first = await call(server, Campaign, { name: NAME, lease: 1n, value: bytes('one') });
  pause.isPaused = true;
  const late = begin(server, Campaign, { name: NAME, lease: 2n, value: bytes('two') });
  await until(() => watchers(server) === 1);
  pause.isPaused = false;
  await call(server, Resign, { leader: first.leader });
  const won = await call(server, Campaign, { name: NAME, lease: 2n, value: bytes('two') });
  assert.equal(text(won.leader?.key), 'name/2');
  late.call.cancel();
  await until(() => ended(server, 'Campaign', CANCELLED) === 1);
  assert.deepEqual(await keys(server), ['name/2']);
});

test('a waiting Lock call fails if its lock key was deleted and recreated', async (t) => {
  const pause = pausable();
  const server = await start(t, pause.executor);
  const first = await call(server, Lock, { name: NAME, lease: 1n });
  const waiting = begin(server, Lock, { name: NAME, lease: 2n });
  await until(() => watchers(server) === 1);
  const second = begin(server, Lock, { name: NAME, lease: 3n });
  await until(() => watchers(server) === 2);
  // Make the session with lease 2 leave the lock's queue and rejoin it. That session then waits behind the session with
  // lease 3.
  await call(server, Unlock, { key: bytes('name/2') });
  const last = begin(server, Lock, { name: NAME, lease: 2n });
  await until(() => watchers(server) === 3);
  await call(server, Unlock, { key: first.key });
  assert.equal(typeof (await second.ended), 'object');
  assert.equal(await waiting.ended, 2);
  last.call.cancel();
  await last.ended;
  await until(() => watchers(server) === 0);
});

test("when two Lock calls share a lease, cancelling one does not release the other's lock", async (t) => {
  const pause = pausable();
  const server = await start(t, pause.executor);
  const first = await call(server, Lock, { name: NAME, lease: 1n });
  const earlier = begin(server, Lock, { name: NAME, lease: 2n });
  await until(() => watchers(server) === 1);
  pause.isPaused = true;
  const later = begin(server, Lock, { name: NAME, lease: 2n });
  await until(() => watchers(server) === 2);
  await call(server, Unlock, { key: first.key });
  assert.equal(typeof (await earlier.ended), 'object');
  later.call.cancel();
  await until(() => ended(server, 'Lock', CANCELLED) === 1);
  assert.deepEqual(await keys(server), ['name/2']);
});

test('a lock key shared by two waiting calls is deleted once both are cancelled', async (t) => {
  const pause = pausable();
  const server = await start(t, pause.executor);
  await call(server, Lock, { name: NAME, lease: 1n });
  const one = begin(server, Lock, { name: NAME, lease: 2n });
  await until(() => watchers(server) === 1);
  const two = begin(server, Lock, { name: NAME, lease: 2n });
  await until(() => watchers(server) === 2);
  one.call.cancel();
  await until(() => ended(server, 'Lock', CANCELLED) === 1);
  assert.deepEqual(await keys(server), ['name/1', 'name/2']);
  two.call.cancel();
  await until(() => ended(server, 'Lock', CANCELLED) === 2);
  assert.deepEqual(await keys(server), ['name/1']);
});

test('the key of a Lock call cancelled during a leader outage is deleted once a leader is available', async (t) => {
  let isLeaderless = false;
  const server = await start(t, (executor) =>
    executorWith(executor, {
      execute: (command, done) => {
        if (isLeaderless) done({ ok: false, code: 'no-leader', outcome: 'rejected', message: 'no leader' });
        else executor.execute(command, done);
      },
    }),
  );
  await call(server, Lock, { name: NAME, lease: 1n });
  const waiting = begin(server, Lock, { name: NAME, lease: 2n });
  await until(() => watchers(server) === 1);
  isLeaderless = true;
  waiting.call.cancel();
  await until(() => ended(server, 'Lock', CANCELLED) === 1);
  assert.deepEqual(await keys(server), ['name/1', 'name/2']);
  isLeaderless = false;
  while ((await keys(server)).length > 1) await yieldEventLoop();
});
