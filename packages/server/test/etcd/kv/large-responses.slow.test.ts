/** Tests responses that are too large to send or cannot be encoded. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { test } from 'node:test';
import type { ServiceError } from '@grpc/grpc-js';
import type { MemberExecutor } from '@quorate/member';
import { SERVICES } from '@quorate/proto';
import type { StateMachine } from '@quorate/state-machine';
import {
  type AnyJson,
  base64,
  bytes,
  call,
  executorWith,
  JsonStream,
  postJson,
  type RunningEtcd,
  runEtcd,
  UNSLICED_WRITE_RESPONSES,
  until,
} from '@quorate/testkit/servers/server';
import { JsonSender } from '../../../src/etcd/transport/json-sender.js';

const KV = SERVICES['etcdserverpb.KV'];
const FOO = base64('foo');

test('a JSON response is delivered in full even if it exceeds the limit on buffered output', async (t) => {
  const server = await runEtcd(t, { budget: { unreadBytesMax: 100_000 } });
  const value = Buffer.alloc(1_000_001, 'v');
  const key = { key: FOO };
  const previous = { key: FOO, prev_kv: true };
  for (const [path, request, valueOf] of [
    ['/v3/kv/range', key, (body) => body.kvs[0].value],
    ['/v3/kv/txn', { success: [{ request_range: key }] }, (body) => body.responses[0].response_range.kvs[0].value],
    ['/v3/kv/put', previous, (body) => body.prev_kv.value],
    ['/v3/kv/deleterange', previous, (body) => body.prev_kvs[0].value],
  ] as readonly [string, object, (body: AnyJson) => string][]) {
    await server.member.kv.put('foo', value);
    const { status, body } = await postJson(server, path, request);
    assert.equal(status, 200);
    assert.ok(Buffer.from(valueOf(body), 'base64').equals(value), path);
  }
  // Also test a response with many small values, which consists mostly of JSON text. The server has to buffer that
  // text, whereas it keeps only references to large values.
  for (let count = 0; count < 3000; count += 1) await server.member.kv.put(`many/${count}`, 'v'.repeat(100));
  const { body } = await postJson(server, '/v3/kv/range', { key: base64('many/'), range_end: base64('many0') });
  assert.equal(body.kvs.length, 3000);
  const watch = new JsonStream(server, '/v3/watch');
  watch.request.write(JSON.stringify({ create_request: { key: FOO } }));
  assert.equal((await watch.next()).result.created, true);
  await server.member.kv.put('foo', value);
  assert.ok(Buffer.from((await watch.next()).result.events[0].kv.value, 'base64').equals(value));
  watch.request.destroy();
});

/**
 * Sends a request and never reads the response. Use it for responses that are too large for the connection's buffers.
 */
async function askWithoutReading({ address }: RunningEtcd, path: string, body: string, headers = ''): Promise<Socket> {
  const socket = connect(Number(address.split(':').at(-1)), 'localhost');
  socket.on('error', () => {});
  await once(socket, 'connect');
  socket.pause();
  socket.write(`POST ${path} HTTP/1.1\r\nHost: x\r\n${headers}Content-Length: ${body.length}\r\n\r\n${body}`);
  return socket;
}

test('stalled JSON clients time out without delaying other clients', async (t) => {
  const givenUp = t.mock.method(JsonSender.prototype, 'abort').mock;
  const server = await runEtcd(t, { budget: { unreadBytesMax: 1_000_000 }, unreadMs: 1000 });
  for (let count = 0; count < 20; count += 1) await server.member.kv.put(`all/${count}`, Buffer.alloc(1_000_000));
  const all = JSON.stringify({ key: base64('all/'), range_end: base64('all0') });
  const unread = [];
  for (let count = 0; count < 3; count += 1) unread.push(await askWithoutReading(server, '/v3/kv/range', all));
  // Also leave a watch stream unread. The server closes the unread range responses but must keep the watch open,
  // because an unread watch needs little memory.
  const watch = await askWithoutReading(
    server,
    '/v3/watch',
    `{"create_request":${all.replace('}', ',"start_revision":"1"}')}}`,
  );
  assert.equal((await postJson(server, '/v3/kv/range', JSON.parse(all))).body.kvs.length, 20);
  const closed = Promise.all(unread.map((socket) => once(socket, 'close')));
  await until(() => givenUp.callCount() === unread.length);
  for (const socket of [...unread, watch]) socket.resume();
  await closed;
  for (const socket of unread) assert.ok(socket.bytesRead < 20_000_000);
  await until(() => watch.bytesRead > 26_000_000);
  watch.destroy();
});

test('the connection is closed when a partly sent JSON range response times out', async (t) => {
  const server = await runEtcd(t);
  for (let count = 0; count < 20; count += 1) await server.member.kv.put(`all/${count}`, Buffer.alloc(1_000_000));
  const store = server.member.executor.store() as StateMachine;
  const all = JSON.stringify({ key: base64('all/'), range_end: base64('all0') });
  const frozen = t.mock.method(store.readers, 'open').mock;
  const socket = await askWithoutReading(server, '/v3/kv/range', all, 'Grpc-Timeout: 1S\r\n');
  await until(() => frozen.callCount() > 0 && store.viewCount === 0);
  const closed = once(socket, 'close');
  socket.resume();
  await closed;
  assert.ok(socket.bytesRead < 20_000_000);
});

test('a JSON stream does not time out if its client has read everything', async (t) => {
  const server = await runEtcd(t, { unreadMs: 50 });
  await server.member.kv.put('leader/1', 'first');
  const leaders = new JsonStream(server, '/v3/election/observe');
  leaders.request.end(JSON.stringify({ name: base64('leader') }));
  for (const value of ['first', 'second', 'third']) {
    if (value !== 'first') await server.member.kv.put('leader/1', value);
    assert.equal((await leaders.next()).result.kv.value, base64(value));
    await new Promise((resolve) => setTimeout(resolve, 150));
  }
  leaders.request.destroy();
});

test('a client that stops reading a JSON response is disconnected when other clients need the buffer space', async (t) => {
  const server = await runEtcd(t, { ...UNSLICED_WRITE_RESPONSES, budget: { unreadBytesMax: 1_000_000 } });
  const value = Buffer.alloc(2000);
  for (let count = 0; count < 8000; count += 1) await server.member.kv.put(`all/${count}`, value);
  const range = { key: base64('all/'), range_end: base64('all0') };
  // Include a put, so that the server has to buffer the whole response. A plain range response is generated only as the
  // client reads.
  const writing = { success: [{ request_range: range }, { request_put: { key: FOO } }] };
  const first = await askWithoutReading(server, '/v3/kv/txn', JSON.stringify(writing));
  await until(() => first.bytesRead > 0);
  const others = Array.from({ length: 5 }, () => postJson(server, '/v3/kv/range', range));
  for (const { body } of await Promise.all(others)) assert.equal(body.kvs.length, 8000);
  const isGone = once(first, 'close');
  first.resume();
  await isGone;
  assert.ok(first.bytesRead < 20_000_000);
});

/** Wraps the member so that every range returns this key-value pair. */
const finding = (executor: MemberExecutor, keyValue: object): MemberExecutor => {
  const response = { kind: 'range', revision: 1, keyValues: [keyValue], more: false, count: 1 };
  const store = { range: () => response, alarms: () => [] } as unknown as StateMachine;
  return executorWith(executor, { store: () => store });
};
/** Wraps the member so that its responses cannot be encoded. */
const atOnce = (executor: MemberExecutor): MemberExecutor =>
  finding(executor, { ...FOUND, version: 0.5, value: bytes('') });
const FOUND = { key: 'foo', createRevision: 1, modRevision: 1, version: 1, lease: 0n };

test('a response that exceeds the maximum gRPC message size is rejected', async (t) => {
  // The value needs only a `length`, because the encoder rejects the response as too large before it reads any bytes.
  const value = { length: 2 ** 31 };
  const server = await runEtcd(t, { executor: (executor) => finding(executor, { ...FOUND, value }) });
  const error = (await call(server, KV.Range, { key: bytes('foo') }).catch(
    (failure: unknown) => failure,
  )) as ServiceError;
  assert.equal(error.code, 8);
  assert.match(error.details, /^grpc: trying to send message larger than max \(\d+ vs\. 2147483647\)$/);
});

test('an exception while building a response is reported and returned as an internal error', async (t) => {
  const thrown: unknown[] = [];
  const inTurn = (executor: MemberExecutor): MemberExecutor =>
    executorWith(atOnce(executor), {
      read: (consistency, done) =>
        setImmediate(() => {
          try {
            executor.read(consistency, done);
          } catch (error) {
            thrown.push(error);
          }
        }),
    });
  for (const executor of [inTurn, atOnce]) {
    const server = await runEtcd(t, { executor });
    const error = (await call(server, KV.Range, { key: bytes('foo') }).catch(
      (failure: unknown) => failure,
    )) as ServiceError;
    assert.deepEqual([error.code, error.details], [13, 'internal error']);
    const { status, body } = await postJson(server, '/v3/kv/range', { key: FOO });
    assert.deepEqual([status, body.message], [500, 'internal error']);
    const faults = [...thrown.splice(0), ...server.faults.splice(0)];
    assert.deepEqual(
      faults.map((fault) => fault instanceof RangeError),
      [true, true],
    );
  }
});
