/** Tests the Watch service over gRPC: [E18] to [E24]. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type MessageInit, SERVICES, type WatchRequest, type WatchResponse } from '@quorate/proto';
import {
  base64,
  bytes,
  call,
  executorWith,
  JsonStream,
  type RunningEtcd,
  runEtcd,
  text,
  until,
  WatchCall,
  yieldEventLoop,
} from '@quorate/testkit/servers/server';
import { Headers } from '../../../src/etcd/common/header.js';
import type { Duplex } from '../../../src/etcd/common/service.js';
import { ETCD_DEFAULTS } from '../../../src/etcd/common/settings.js';
import { CallCounts } from '../../../src/etcd/transport/call-counts.js';
import { WatchStream } from '../../../src/etcd/watch/watch-stream.js';

const { Put, DeleteRange, Compact, Txn } = SERVICES['etcdserverpb.KV'];

const put = (server: RunningEtcd, key: string, value = ''): Promise<unknown> =>
  call(server, Put, { key: bytes(key), value: bytes(value) });

const asIs = (buffer: Buffer): Buffer => buffer;
const sorted = (ids: readonly number[]): readonly number[] => ids.toSorted((a, b) => a - b);

const shown = ({ events }: WatchResponse): string[] =>
  events.map(({ type, kv }) => `${type === 'PUT' ? '+' : '-'}${text(kv?.key)}@${kv?.modRevision}`);

const lines = ({ events }: WatchResponse): string[] =>
  events.map(({ type, kv, prevKv }) => `${type} ${text(kv?.key)} ${text(prevKv?.value)}`);

/** A fake stream whose send queue the test can mark as full. */
class FullQueue implements Duplex<WatchRequest, WatchResponse> {
  sent = 0;
  events = 0;
  isFull = false;
  isPaused = false;
  receive: (request: MessageInit<WatchRequest>) => void = () => {};
  drain: () => void = () => {};

  onMessage(listener: (request: WatchRequest) => void): void {
    const { request: codec } = SERVICES['etcdserverpb.Watch'].Watch;
    this.receive = (request) => listener(codec.decode(codec.encode(request)));
  }

  onHalfClose(): void {}

  onDrain(listener: () => void): void {
    this.drain = listener;
  }

  send(message: WatchResponse): boolean {
    this.sent += 1;
    this.events += message.events.length;
    return !this.isFull;
  }

  sendEncoded(parts: readonly Uint8Array[], head: Uint8Array = bytes('')): boolean {
    return this.send(SERVICES['etcdserverpb.Watch'].Watch.response.decode(Buffer.concat([head, ...parts])));
  }

  pause(): void {
    this.isPaused = true;
  }

  resume(): void {
    this.isPaused = false;
  }

  end(): void {}
}

test('watches get sequential ids starting at 0 unless the client chooses an id', async (t) => {
  const server = await runEtcd(t);
  const watching = new WatchCall(server);
  watching.create({ key: bytes('a') });
  watching.create({ key: bytes('a'), watchId: 1 });
  watching.create({ key: bytes('a') });
  for (const id of [0, 1, 2]) {
    const { watchId, created, canceled, header } = await watching.next();
    assert.deepEqual([watchId, created, canceled, header?.revision], [id, true, false, 1]);
  }
  await put(server, 'a');
  const ids = [await watching.next(), await watching.next(), await watching.next()].map(({ watchId }) => watchId);
  assert.deepEqual(sorted(ids), [0, 1, 2]);
  watching.stream.cancel();
  await until(() => server.member.metrics().watchers === 0);
});

test('an invalid watch request gets one response with both `created` and `canceled` set, as in etcd', async (t) => {
  const server = await runEtcd(t);
  const watching = new WatchCall(server);
  watching.create({ key: bytes('a'), watchId: 7 });
  await watching.next();
  watching.create({ key: bytes('a'), watchId: 7 });
  watching.create({ key: bytes('b'), rangeEnd: bytes('a') });
  watching.create({ key: bytes('b'), rangeEnd: bytes('b') });
  watching.create({ key: bytes('b'), startRevision: -1 });
  const duplicate = 'mvcc: duplicate watch ID provided on the WatchStream';
  const empty = 'mvcc: watcher range is empty';
  const compacted = 'etcdserver: mvcc: required revision has been compacted';
  for (const reason of [duplicate, empty, empty, compacted]) {
    const { watchId, created, canceled, cancelReason, compactRevision } = await watching.next();
    assert.deepEqual([watchId, created, canceled, cancelReason, compactRevision], [-1, true, true, reason, 0]);
  }
  assert.equal(server.member.metrics().watchers, 1);
  watching.stream.cancel();
});

test('creating a watch fails when the watcher limit is reached', async (t) => {
  const server = await runEtcd(t, { executor: (executor) => executorWith(executor, { canWatch: false }) });
  const watching = new WatchCall(server);
  watching.create({ key: bytes('a') });
  const { created, canceled, cancelReason } = await watching.next();
  assert.deepEqual([created, canceled, cancelReason], [true, true, 'etcdserver: too many requests']);
  watching.stream.cancel();
});

test('a watch id cannot be reused after a compaction error until the client cancels the watch', async (t) => {
  const server = await runEtcd(t);
  for (const value of ['1', '2', '3']) await put(server, 'a', value);
  await call(server, Compact, { revision: 3 });
  const watching = new WatchCall(server);
  watching.create({ key: bytes('a'), startRevision: 1, watchId: 5 });
  assert.equal((await watching.next()).created, true);
  assert.deepEqual([(await watching.next()).compactRevision, server.member.metrics().watchers], [3, 0]);
  watching.create({ key: bytes('a'), watchId: 5 });
  assert.match((await watching.next()).cancelReason, /duplicate watch ID/);
  watching.send({ cancelRequest: { watchId: 5 } });
  const { watchId, canceled, compactRevision } = await watching.next();
  assert.deepEqual([watchId, canceled, compactRevision], [5, true, 0]);
  watching.create({ key: bytes('a'), watchId: 5 });
  const again = await watching.next();
  assert.deepEqual([again.watchId, again.created, again.canceled], [5, true, false]);
  watching.stream.cancel();
});

test('a watch treats an empty key as no lower bound, and a NUL range end as no upper bound', async (t) => {
  const server = await runEtcd(t);
  const watching = new WatchCall(server);
  watching.create({ rangeEnd: bytes('\0') });
  watching.create({ key: bytes('m'), rangeEnd: bytes('\0') });
  await watching.next();
  await watching.next();
  await put(server, 'a');
  assert.deepEqual([(await watching.next()).watchId, watching.received.length], [0, 0]);
  await put(server, 'z');
  const ids = [await watching.next(), await watching.next()].map(({ watchId }) => watchId);
  assert.deepEqual(sorted(ids), [0, 1]);
  watching.stream.cancel();
});

test('a watch replays history from its start revision, in order and without duplicates', async (t) => {
  const server = await runEtcd(t);
  for (const key of ['a', 'b', 'a', 'a']) await put(server, key);
  await call(server, DeleteRange, { key: bytes('a'), rangeEnd: bytes('\0') });
  const watching = new WatchCall(server);
  watching.create({ key: bytes('a'), rangeEnd: bytes('\0'), startRevision: 3 });
  const responses = (await watching.untilProgress()).slice(1, -1);
  assert.deepEqual(responses.flatMap(shown), ['+b@3', '+a@4', '+a@5', '-a@6', '-b@6']);
  await put(server, 'c');
  const next = await watching.next();
  assert.deepEqual([shown(next), next.header?.revision], [['+c@7'], 7]);
  watching.stream.cancel();
});

test('all events in one revision arrive in one response', async (t) => {
  const server = await runEtcd(t);
  const watching = new WatchCall(server);
  watching.create({ key: bytes('a'), rangeEnd: bytes('z') });
  await watching.next();
  const success = ['a', 'b', 'zz', 'c'].map((key) => ({ requestPut: { key: bytes(key) } }));
  await call(server, Txn, { success });
  assert.deepEqual(shown(await watching.next()), ['+a@2', '+b@2', '+c@2']);
  watching.stream.cancel();
});

test('a watch that starts at a compacted revision is created and then immediately cancelled', async (t) => {
  const server = await runEtcd(t);
  for (const key of ['a', 'a', 'a']) await put(server, key);
  await call(server, Compact, { revision: 3 });
  const watching = new WatchCall(server);
  watching.create({ key: bytes('a'), startRevision: 2 });
  assert.equal((await watching.next()).created, true);
  const { watchId, canceled, compactRevision, cancelReason, header, events } = await watching.next();
  assert.deepEqual([watchId, canceled, compactRevision, cancelReason, events], [0, true, 3, '', []]);
  assert.equal(header?.revision, 0);
  watching.create({ key: bytes('a'), startRevision: 3 });
  assert.equal((await watching.next()).watchId, 1);
  assert.deepEqual(shown(await watching.next()), ['+a@3', '+a@4']);
  watching.stream.cancel();
});

test('a watch from a future revision reports no events or progress until that revision', async (t) => {
  const server = await runEtcd(t);
  const watching = new WatchCall(server);
  watching.create({ key: bytes('a'), startRevision: 4 });
  assert.equal((await watching.next()).header?.revision, 1);
  for (const key of ['a', 'a']) await put(server, key);
  watching.send({ progressRequest: {} });
  await put(server, 'a');
  assert.deepEqual(shown(await watching.next()), ['+a@4']);
  assert.equal((await watching.untilProgress()).at(-1)?.header?.revision, 4);
  watching.stream.cancel();
});

test('a watch omits filtered events and sends no response if all events are filtered out', async (t) => {
  const server = await runEtcd(t);
  const watching = new WatchCall(server);
  watching.create({ key: bytes('a'), filters: ['NOPUT'] });
  watching.create({ key: bytes('a'), filters: ['NODELETE'] });
  watching.create({ key: bytes('a'), filters: ['NOPUT', 'NODELETE'] });
  for (const _ of [0, 1, 2]) await watching.next();
  await put(server, 'a');
  const first = await watching.next();
  assert.deepEqual([first.watchId, shown(first)], [1, ['+a@2']]);
  await call(server, DeleteRange, { key: bytes('a') });
  const second = await watching.next();
  assert.deepEqual([second.watchId, shown(second)], [0, ['-a@3']]);
  assert.equal((await watching.untilProgress()).length, 1);
  watching.stream.cancel();
});

test('update and delete events include the previous value when the watch sets prev_kv', async (t) => {
  const server = await runEtcd(t);
  const watching = new WatchCall(server);
  watching.create({ key: bytes('a'), prevKv: true });
  await watching.next();
  await put(server, 'a', 'one');
  await put(server, 'a', 'two');
  await call(server, DeleteRange, { key: bytes('a') });
  const events = [await watching.next(), await watching.next(), await watching.next()].flatMap((one) => one.events);
  const [created, changed, deleted] = events;
  assert.equal(created?.prevKv, undefined);
  assert.deepEqual([text(changed?.prevKv?.value), changed?.prevKv?.modRevision], ['one', 2]);
  assert.equal(text(deleted?.prevKv?.value), 'two');
  assert.deepEqual(
    { ...deleted?.kv, key: text(deleted?.kv?.key), value: text(deleted?.kv?.value) },
    { key: 'a', value: '', createRevision: 0, modRevision: 4, version: 0, lease: 0n },
  );
  watching.stream.cancel();
});

test('a keys_only watch receives no values even if another watch requests them', async (t) => {
  const server = await runEtcd(t);
  const [bare, full] = [new WatchCall(server), new WatchCall(server)];
  bare.create({ key: bytes('a'), prevKv: true, keysOnly: true });
  full.create({ key: bytes('a') });
  await Promise.all([bare.next(), full.next()]);
  for (const [index, value] of ['one', 'x'.repeat(100_000)].entries()) {
    await put(server, 'a', value);
    const [event] = (await bare.next()).events;
    assert.deepEqual([text(event?.kv?.value), event?.kv?.version, event?.prevKv], ['', index + 1, undefined]);
    assert.equal(text((await full.next()).events[0]?.kv?.value), value);
  }
  for (const { stream } of [bare, full]) stream.cancel();
});

test('large watch responses are fragmented for clients that support fragments', async (t) => {
  const server = await runEtcd(t, { requestBytesMax: 20_000 });
  const value = 'x'.repeat(9_000);
  const watching = new WatchCall(server);
  watching.create({ key: bytes('a'), rangeEnd: bytes('z'), fragment: true });
  watching.create({ key: bytes('a'), rangeEnd: bytes('z') });
  await watching.next();
  await watching.next();
  for (const key of ['a', 'b', 'c', 'd', 'e']) await server.member.kv.put(key, value);
  const replayed = new WatchCall(server);
  replayed.create({ key: bytes('a'), rangeEnd: bytes('z'), startRevision: 1, fragment: true });
  const parts = (await replayed.untilProgress()).slice(1, -1);
  assert.deepEqual(
    parts.map(({ fragment, events }) => [fragment, events.length]),
    [
      [true, 2],
      [true, 2],
      [false, 1],
    ],
  );
  assert.deepEqual(parts.flatMap(shown), ['+a@2', '+b@3', '+c@4', '+d@5', '+e@6']);
  replayed.stream.cancel();
  watching.stream.cancel();
});

test('a revision with thousands of events arrives intact over both gRPC and JSON', async (t) => {
  const server = await runEtcd(t, { requestBytesMax: 20_000 });
  const keys = Array.from({ length: 3_000 }, (_, at) => `k${1_000 + at}`);
  // Some values are large enough to be sent from the store's memory.
  const values = keys.map((key, at) => (at % 400 === 399 ? key.repeat(2_000) : key));
  await Promise.all(keys.map((key, at) => server.member.kv.put(key, values[at] as string)));
  const range = { key: bytes('k'), rangeEnd: bytes('l'), prevKv: true };
  const [whole, fragmented] = [new WatchCall(server), new WatchCall(server)];
  // The first watch fills the stream, so the second one reads the revision again.
  whole.create(range);
  whole.create(range);
  fragmented.create({ ...range, fragment: true });
  const json = new JsonStream(server, '/v3/watch');
  json.send({ create_request: { key: base64('k'), range_end: base64('l'), prev_kv: true, watch_id: 7 } });
  for (const stream of [whole, whole, fragmented, json]) await stream.next();
  await call(server, DeleteRange, { key: range.key, rangeEnd: range.rangeEnd });
  const expected = keys.map((key, at) => `DELETE ${key} ${values[at]}`);
  assert.deepEqual([lines(await whole.next()), lines(await whole.next())], [expected, expected]);
  const fragments = [await fragmented.next()];
  while (fragments.at(-1)?.fragment === true) fragments.push(await fragmented.next());
  assert.deepEqual(fragments.flatMap(lines), expected);
  const { response: codec } = SERVICES['etcdserverpb.Watch'].Watch;
  const sizes = fragments.map(({ events }) => codec.encode({ events }).length);
  assert.ok(
    sizes.every((size, at) => size <= 20_000 && size + (sizes[at + 1] ?? 20_001) > 20_000),
    sizes.join(),
  );
  const line = codec.fromJson((await json.next()).result);
  assert.deepEqual([line.watchId, line.header?.revision, lines(line)], [7, 3_002, expected]);
  for (const { stream } of [whole, fragmented]) stream.cancel();
  json.request.destroy();
});

test('a watch stream under backpressure sends large revisions one at a time', async (t) => {
  const server = await runEtcd(t);
  const { member } = server;
  const prefixes = ['a', 'b', 'c'];
  const keys = prefixes.flatMap((prefix) => Array.from({ length: 1_500 }, (_, at) => `${prefix}/${at}`));
  await Promise.all(keys.map((key) => member.kv.put(key, '')));
  const queue = new FullQueue();
  const { watchTimes } = new CallCounts();
  const headers = new Headers(member.executor);
  const backend = { ...member, headers, settings: ETCD_DEFAULTS, watchTimes, onStop: () => () => {} };
  const session = new WatchStream(backend, queue, () => assert.fail());
  t.after(() => session.close());
  for (const prefix of prefixes) {
    queue.receive({ createRequest: { key: bytes(`${prefix}/`), rangeEnd: bytes(`${prefix}0`) } });
  }
  queue.isFull = true;
  for (const prefix of prefixes) {
    await call(server, DeleteRange, { key: bytes(`${prefix}/`), rangeEnd: bytes(`${prefix}0`) });
  }
  for (let drains = 0; drains <= prefixes.length; drains++) {
    await until(() => member.metrics().watchersPending === 0);
    assert.equal(queue.events, drains * 1_500);
    queue.isFull = false;
    queue.drain();
    queue.isFull = true;
  }
});

test('a progress request gets a single response after all earlier events have been sent', async (t) => {
  const server = await runEtcd(t);
  const watching = new WatchCall(server);
  watching.send({ progressRequest: {} });
  for (const key of ['a', 'b', 'a']) await put(server, key);
  watching.create({ key: bytes('a'), startRevision: 1 });
  watching.create({ key: bytes('b') });
  const responses = await watching.untilProgress();
  const progress = responses.at(-1);
  assert.deepEqual(responses.map(({ created }) => created).slice(0, 2), [true, true], 'nothing before: no watch');
  assert.deepEqual(responses.slice(2, -1).flatMap(shown), ['+a@2', '+a@4']);
  assert.deepEqual([progress?.watchId, progress?.header?.revision, progress?.events.length], [-1, 4, 0]);
  watching.stream.cancel();
});

test('periodic progress notifications go to idle watches that requested them', async (t) => {
  const server = await runEtcd(t, { progressIntervalMs: 10 });
  const watching = new WatchCall(server);
  watching.create({ key: bytes('a') });
  await watching.next();
  t.mock.timers.enable({ apis: ['setTimeout'] });
  watching.create({ key: bytes('a'), progressNotify: true });
  await watching.next();
  for (const _ of [0, 1]) {
    t.mock.timers.tick(11);
    const { watchId, header, events } = await watching.next();
    assert.deepEqual([watchId, header?.revision, events.length], [1, 1, 0]);
  }
  t.mock.timers.reset();
  watching.stream.cancel();
});

test('an idle watch gets progress notifications on compaction and on shutdown', async (t) => {
  const server = await runEtcd(t);
  const watching = new WatchCall(server);
  for (const progressNotify of [false, true]) {
    watching.create({ key: bytes('quiet'), progressNotify });
    await watching.next();
  }
  const progress = async (): Promise<unknown> => {
    const { watchId, header, events } = await watching.next();
    return [watchId, header?.revision, events.length];
  };
  for (let count = 0; count < 17; count += 1) await put(server, 'busy');
  assert.deepEqual(await progress(), [1, 18, 0]);
  await put(server, 'busy');
  await call(server, Compact, { revision: 19 });
  assert.deepEqual(await progress(), [1, 19, 0]);
  await put(server, 'busy');
  await server.member.close();
  assert.deepEqual(await progress(), [1, 20, 0]);
});

test('a cancelled watch gets no more events, and cancelling an unknown watch id has no effect', async (t) => {
  const server = await runEtcd(t);
  const watching = new WatchCall(server);
  watching.create({ key: bytes('a') });
  watching.create({ key: bytes('a') });
  watching.send({ cancelRequest: { watchId: 9 } });
  watching.send({ cancelRequest: { watchId: 0 } });
  await watching.next();
  await watching.next();
  const { watchId, canceled, cancelReason, created } = await watching.next();
  assert.deepEqual([watchId, canceled, cancelReason, created], [0, true, '', false]);
  await put(server, 'a');
  assert.equal((await watching.next()).watchId, 1);
  watching.send({ cancelRequest: { watchId: 0 } });
  assert.equal((await watching.untilProgress()).length, 1);
  watching.stream.cancel();
});

test('watches continue after the client half-closes the stream', async (t) => {
  const server = await runEtcd(t);
  const watching = new WatchCall(server);
  watching.create({ key: bytes('a') });
  watching.stream.end();
  await watching.next();
  await yieldEventLoop();
  await put(server, 'a');
  assert.deepEqual(shown(await watching.next()), ['+a@2']);
  assert.equal(watching.isEnded, false);
  watching.stream.cancel();
  await until(() => server.member.metrics().watchers === 0);
});

test('a stream that requires a leader fails when the cluster remains leaderless', async (t) => {
  let listener: ((leaderId: number) => void) | undefined;
  let hasLeader = false;
  const server = await runEtcd(t, {
    electionMs: 1000,
    executor: (executor) =>
      executorWith(executor, {
        hasLeader: () => hasLeader,
        onLeaderChange: (fn: (leaderId: number) => void) => {
          listener = fn;
          return () => {
            listener = undefined;
          };
        },
      }),
  });
  const refused = new WatchCall(server, { hasleader: 'true' });
  await refused.ended();
  assert.deepEqual([refused.error?.code, refused.error?.details], [14, 'etcdserver: no leader']);
  const without = new WatchCall(server);
  hasLeader = true;
  const watching = new WatchCall(server, { hasleader: 'true' });
  for (const one of [without, watching]) {
    one.create({ key: bytes('a') });
    await one.next();
  }
  t.mock.timers.enable({ apis: ['setTimeout'] });
  listener?.(0);
  t.mock.timers.tick(1000);
  listener?.(1);
  t.mock.timers.tick(60_000);
  assert.notEqual(listener, undefined, 'the stream goes on: there was a leader again soon enough');
  listener?.(0);
  t.mock.timers.tick(60_000);
  t.mock.timers.reset();
  await watching.ended();
  assert.deepEqual([watching.error?.code, watching.error?.details], [14, 'etcdserver: no leader']);
  assert.equal(listener, undefined);
  assert.equal(without.isEnded, false);
  without.stream.cancel();
  await until(() => server.member.metrics().watchers === 0);
});

test('a slow watcher receives every event and does not delay other watchers', async (t) => {
  const server = await runEtcd(t);
  const slow = new WatchCall(server);
  const fast = new WatchCall(server);
  for (const one of [slow, fast]) {
    one.create({ key: bytes('a') });
    await one.next();
  }
  slow.stream.pause();
  const writes = 200;
  for (let count = 1; count <= writes; count += 1) {
    await server.member.kv.put('a', Buffer.alloc(100_000, count));
    await fast.next();
  }
  assert.equal(server.member.metrics().slowWatchers, 1);
  slow.stream.resume();
  const versions: number[] = [];
  while (versions.length < writes) {
    for (const { kv } of (await slow.next()).events) versions.push(kv?.version ?? 0);
  }
  assert.deepEqual(
    versions,
    Array.from({ length: writes }, (_, index) => index + 1),
  );
  for (const one of [slow, fast]) one.stream.cancel();
});

test("no watch events are lost when the stream's send queue is full", async (t) => {
  const { member } = await runEtcd(t);
  const queue = new FullQueue();
  const headers = new Headers(member.executor);
  const { watchTimes } = new CallCounts();
  const backend = { ...member, headers, settings: ETCD_DEFAULTS, watchTimes, onStop: () => () => {} };
  const session = new WatchStream(backend, queue, () => assert.fail());
  for (let count = 0; count < 10; count += 1) queue.receive({ createRequest: { key: bytes('a') } });
  assert.equal(queue.sent, 10);
  queue.isFull = true;
  for (let count = 0; count < 50; count += 1) {
    await member.kv.put('a', Buffer.alloc(1000));
    await yieldEventLoop(1);
  }
  assert.deepEqual([queue.sent, member.metrics().slowWatchers], [10, 10]);
  queue.isFull = false;
  queue.drain();
  await until(() => member.metrics().slowWatchers === 0);
  assert.equal(queue.events, 10 * 50);
  session.close();
});

test('no watcher is leaked if the stream closes while a watch is being created', async (t) => {
  const { member } = await runEtcd(t);
  const headers = new Headers(member.executor);
  const { watchTimes } = new CallCounts();
  const backend = { ...member, headers, settings: ETCD_DEFAULTS, watchTimes, onStop: () => () => {} };
  const queue = new FullQueue();
  const session = new WatchStream(backend, queue, () => assert.fail());
  queue.send = () => {
    session.close();
    return true;
  };
  queue.receive({ createRequest: { key: bytes('a') } });
  assert.equal(member.metrics().watchers, 0);
});

test('a lagging watch catches up in batches of up to 1,000 revisions, as in etcd', async (t) => {
  const server = await runEtcd(t);
  // Clients accept messages of up to 4 MiB, so only two of these 1.4 MB values fit into one message. The eight puts
  // therefore arrive in four messages.
  for (let count = 0; count < 8; count += 1) await server.member.kv.put('large', Buffer.alloc(1_400_000));
  // Only every 1,000th revision changes the key `sparse`, so its events are far apart in the history.
  for (let count = 0; count < 3000; count += 1) await server.member.kv.put(count % 1000 === 0 ? 'sparse' : 'other', '');
  const watching = new WatchCall(server);
  for (const [key, events, answersMax] of [
    ['large', 8, 4],
    ['sparse', 3, 1],
    ['other', 2997, 4],
  ] as const) {
    watching.create({ key: bytes(key), startRevision: 1 });
    assert.equal((await watching.next()).created, true);
    const answers = [await watching.next()];
    const told = (): number => answers.reduce((sum, answer) => sum + answer.events.length, 0);
    while (told() < events) answers.push(await watching.next());
    assert.ok(answers.length <= answersMax && answers.every((answer) => answer.events.length <= 1000), key);
    assert.equal(answers.at(-1)?.header?.revision, 3009, key);
    assert.equal(told(), events);
  }
  watching.stream.cancel();
});

test('cancelling a lagging watch frees its space in the shared event buffer', async (t) => {
  const server = await runEtcd(t);
  const success = Array.from({ length: 100 }, (_, at) => ({ requestPut: { key: bytes(`a${at}`) } }));
  await Promise.all(Array.from({ length: 250 }, () => call(server, SERVICES['etcdserverpb.KV'].Txn, { success })));
  const watching = new WatchCall(server);
  const all = { key: bytes('a'), rangeEnd: bytes('b'), startRevision: 1 };
  watching.create({ ...all, watchId: 1 });
  watching.send({ cancelRequest: { watchId: 1 } });
  while (!(await watching.next()).canceled);
  watching.create(all);
  await watching.next();
  const sizes = [(await watching.next()).events.length, (await watching.next()).events.length];
  assert.deepEqual(sizes, [21_000, 4_000]);
  watching.stream.cancel();
});

test('64-bit watch ids do not lose precision', async (t) => {
  const server = await runEtcd(t);
  const ids = [2n ** 53n + 1n, 2n ** 63n - 1n, -5n, 2n ** 53n - 1n];
  const watching = new WatchCall(server);
  for (const id of ids) {
    watching.create({ key: bytes('a'), watchId: id as unknown as number });
    assert.equal(BigInt((await watching.next()).watchId), id);
  }
  await put(server, 'a');
  for (const id of ids) assert.equal(BigInt((await watching.next()).watchId), id);
  watching.send({ cancelRequest: { watchId: ids[0] as unknown as number } });
  assert.deepEqual([(await watching.next()).canceled, server.member.metrics().watchers], [true, 3]);
  watching.stream.cancel();
  const json = new JsonStream(server, '/v3/watch');
  json.send(`{"create_request":{"key":"${base64('a')}","watch_id":9007199254740993}}`);
  assert.equal((await json.next()).result.watch_id, '9007199254740993');
  json.request.destroy();
});

test('a malformed message ends the stream and its watches', async (t) => {
  const server = await runEtcd(t);
  const { path } = SERVICES['etcdserverpb.Watch'].Watch;
  const stream = server.client.makeBidiStreamRequest(path, asIs, asIs);
  let code = 0;
  stream.on('error', (error: { code: number }) => {
    code = error.code;
  });
  stream.on('data', () => {});
  stream.write(
    Buffer.from(SERVICES['etcdserverpb.Watch'].Watch.request.encode({ createRequest: { key: bytes('a') } })),
  );
  await until(() => server.member.metrics().watchers === 1);
  stream.write(Buffer.from([0x0a, 0x7f]));
  await until(() => code !== 0);
  assert.equal(code, 13);
  assert.equal(server.member.metrics().watchers, 0);
});

test('watches end with UNAVAILABLE when the server stops', async (t) => {
  const server = await runEtcd(t);
  const watching = new WatchCall(server);
  watching.create({ key: bytes('a') });
  await watching.next();
  server.etcd.beginStop();
  await watching.ended();
  assert.deepEqual([watching.error?.code, watching.error?.details], [14, 'etcdserver: server stopped']);
});
