/** The JSON gateway [E45]. */
import assert from 'node:assert/strict';
import { createServer } from 'node:http';
import { test } from 'node:test';
import { METHODS_BY_HTTP_PATH, METHODS_BY_PATH } from '@quorate/proto';
import {
  base64,
  executorWith,
  JsonStream,
  postJson,
  runEtcd,
  until,
  yieldEventLoop,
} from '@quorate/testkit/servers/server';
import { RawConnection } from '@quorate/testkit/servers/sockets';
import { CallCounts } from '../../../src/etcd/transport/call-counts.js';
import { Gateway } from '../../../src/etcd/transport/gateway.js';

const FOO = base64('foo');

test('every gateway path and every API method has a handler', async (t) => {
  const { etcd } = await runEtcd(t);
  const served = new Set(etcd.services.map(({ method }) => method.path));
  for (const [path, method] of METHODS_BY_HTTP_PATH) assert.ok(served.has(method.path), path);
  const missing = [...METHODS_BY_PATH.keys()].filter((path) => !served.has(path));
  // The standard gRPC health service handles the grpc.health methods.
  assert.deepEqual(
    missing.filter((path) => !path.startsWith('/grpc.health.')),
    [],
  );
});

test('unary responses follow the protobuf JSON mapping, with the original field names', async (t) => {
  const server = await runEtcd(t);
  const put = await postJson(server, '/v3/kv/put', { key: FOO, value: base64('bar') });
  assert.equal(put.status, 200);
  assert.equal(put.type, 'application/json');
  assert.deepEqual(put.body, { header: { cluster_id: '1', member_id: '1', revision: '2' } });
  const range = await postJson(server, '/v3/kv/range', { key: FOO });
  assert.deepEqual(range.body.kvs, [
    { key: FOO, create_revision: '2', mod_revision: '2', version: '1', value: base64('bar') },
  ]);
  assert.equal(range.body.count, '1');
});

test('requests can contain camelCase names, unquoted integers, numeric enums and unknown fields', async (t) => {
  const server = await runEtcd(t);
  for (const key of ['a', 'b']) await postJson(server, '/v3/kv/put', { key: base64(key) });
  const range = { key: base64('a'), rangeEnd: base64('z'), sortOrder: 2, limit: 1, keysOnly: true, else: { a: [1] } };
  const { body } = await postJson(server, '/v3/kv/range', range);
  assert.deepEqual(body.kvs[0].key, base64('b'));
  assert.equal(body.more, true);
  assert.equal(body.count, '2');
});

test("the gateway supports Quorate's put extensions: computed values and TTLs", async (t) => {
  const server = await runEtcd(t);
  const put = async (fields: object): Promise<unknown> => {
    const { status, body } = await postJson(server, '/v3/kv/put', { key: FOO, ...fields });
    return status === 200 ? body.value : [status, body.message];
  };
  assert.equal(await put({ value: base64('41'), change: 'INCREMENT' }), base64('41'));
  assert.equal(await put({ value: base64('1'), change: 1, lease: 1, ignore_lease: true }), base64('42'));
  assert.equal(await put({ value: base64('0'), change: 'APPEND' }), base64('420'));
  assert.deepEqual(await put({ value: base64('one'), change: 'INCREMENT' }), [
    400,
    'etcdserver: cannot increment: the current value, the amount and the sum must be integers between -2^53 and 2^53, stored as text',
  ]);
  assert.deepEqual(await put({ change: 7 }), [
    400,
    'etcdserver: change is 7; allowed: SET, INCREMENT, APPEND, MERGE, TAKE_SLOT, TAKE_TOKEN and BOUNDED_INCREMENT',
  ]);
  const leased = { change: 'APPEND', lease: 7 };
  assert.deepEqual(await put(leased), [400, 'etcdserver: "lease" cannot be combined with "change" or "ttl_ms"']);
  assert.equal(await put({ ...leased, ignore_lease: true }), base64('420'));
  assert.deepEqual(await put({ ttl_ms: -1 }), [400, 'etcdserver: invalid ttl_ms -1: expected 0 or more milliseconds']);
  assert.deepEqual(await put({ ttl_ms: '9223372036854775807' }), [400, 'etcdserver: too large lease TTL']);
  assert.equal(await put({ ttl_ms: 60_000, value: base64('x') }), undefined);
  const { body } = await postJson(server, '/v3/kv/range', { key: FOO });
  const { lease } = body.kvs[0];
  const { body: found } = await postJson(server, '/v3/lease/timetolive', { ID: lease, keys: true });
  assert.deepEqual([found.grantedTTL, found.keys], ['60', [FOO]]);
});

test('the gateway reads only the first JSON value in a body, and accepts an empty body', async (t) => {
  const server = await runEtcd(t);
  await postJson(server, '/v3/kv/put', { key: FOO });
  const { status, body } = await postJson(server, '/v3/kv/range', `{"key":"${FOO}"} {"key":"}" and more`);
  assert.equal(status, 200);
  assert.equal(body.count, '1');
  assert.equal((await postJson(server, '/v3/maintenance/status', '')).body.version, '3.7.1');
});

test('the legacy /v3beta prefix behaves like /v3', async (t) => {
  const server = await runEtcd(t);
  assert.equal((await postJson(server, '/v3beta/kv/put', { key: FOO })).status, 200);
  assert.equal((await postJson(server, '/v3beta/kv/range?x=1', { key: FOO })).body.count, '1');
});

test('an error response contains the gRPC code and repeats its text in `error` and `message`', async (t) => {
  const server = await runEtcd(t);
  const refused = async (path: string, body: unknown): Promise<unknown> => {
    const answer = await postJson(server, path, body);
    assert.equal(answer.body.error, answer.body.message);
    return [answer.status, answer.body.code, answer.body.message];
  };
  assert.deepEqual(await refused('/v3/kv/range', {}), [400, 3, 'etcdserver: key is not provided']);
  assert.deepEqual(await refused('/v3/kv/range', { key: FOO, revision: 9 }), [
    400,
    11,
    'etcdserver: mvcc: required revision is a future revision',
  ]);
  assert.deepEqual(await refused('/v3/lease/revoke', { ID: 7 }), [404, 5, 'etcdserver: requested lease not found']);
  assert.deepEqual(await refused('/v3/auth/authenticate', {}), [400, 9, 'etcdserver: authentication is not enabled']);
  assert.deepEqual(await refused('/v3/election/leader', { name: FOO }), [500, 2, 'election: no leader']);
  assert.deepEqual(await refused('/v3/auth/user/get', { name: 'a' }), [400, 9, 'etcdserver: user name not found']);
  assert.deepEqual(await refused('/v3/kv/nothing', {}), [404, 5, 'Not Found']);
  assert.deepEqual(await refused('/v3/', {}), [404, 5, 'Not Found']);
  for (const malformed of ['{"key":', '[]', '"x"', 'junk', '{"key":12}', '{"key":"!"}', '{"sort_order":"UP"}']) {
    const [status, code] = (await refused('/v3/kv/range', malformed)) as number[];
    assert.deepEqual([status, code], [400, 3], malformed);
  }
});

test('HTTP methods other than POST are rejected, as in newer etcd gateways', async (t) => {
  const { address } = await runEtcd(t);
  for (const method of ['GET', 'PUT', 'DELETE']) {
    const response = await fetch(`http://${address}/v3/kv/range`, { method });
    assert.equal(response.status, 501);
    assert.deepEqual(await response.json(), { error: 'Method Not Allowed', code: 12, message: 'Method Not Allowed' });
  }
});

test('the request size limit applies to the protobuf message rather than to its JSON form', async (t) => {
  const server = await runEtcd(t, { requestBytesMax: 10_000 });
  const put = (length: number) => postJson(server, '/v3/kv/put', { key: FOO, value: base64('x'.repeat(length)) });
  assert.equal((await put(9_900)).status, 200);
  const overEtcds = await put(10_001);
  assert.deepEqual([overEtcds.status, overEtcds.body.message], [400, 'etcdserver: request is too large']);
  const overGrpcs = await put(10_000 + 512 * 1024);
  assert.equal(overGrpcs.status, 429);
  assert.match(overGrpcs.body.message, /^grpc: received message larger than max \(534297 vs. 534288\)$/);
});

test('a request body that never ends is rejected once it exceeds the size limit', async (t) => {
  const { address } = await runEtcd(t, { requestBytesMax: 1000 });
  const connection = await RawConnection.open(address);
  connection.write('POST /v3/kv/put HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n');
  const chunk = 'x'.repeat(65_536);
  for (let count = 0; count < 20; count += 1) connection.write(`10000\r\n${chunk}\r\n`);
  assert.match(await connection.until(/larger than max/), /^HTTP\/1\.1 429 /);
  await connection.ended;
});

test('a body that arrives too slowly gets a timeout error, and the connection is closed', async (t) => {
  const { address } = await runEtcd(t, { receiveTimeoutMs: 20 });
  const connection = await RawConnection.open(address);
  connection.write('POST /v3/kv/put HTTP/1.1\r\nHost: x\r\nContent-Length: 100\r\n\r\n{');
  assert.match(await connection.until(/in time/), /^HTTP\/1\.1 504 /);
  await connection.ended;
});

test('a request with `Expect: 100-continue` gets `100 Continue`', async (t) => {
  const { address } = await runEtcd(t);
  const connection = await RawConnection.open(address);
  connection.write('POST /v3/kv/put HTTP/1.1\r\nHost: x\r\nContent-Length: 15\r\nExpect: 100-continue\r\n\r\n');
  await connection.until(/100 Continue/);
  connection.write(`{"key":"${FOO}"} `);
  await connection.until(/200 OK[^]*"revision":"2"/);
});

test('calls fail with UNAVAILABLE until the member has started', async (t) => {
  const options = {
    messageBytesMax: 1000,
    requestBytesMax: 1000,
    txnOperationsMax: 128,
    receiveTimeoutMs: 1000,
    onFault: () => {},
    counts: new CallCounts(),
  };
  const gateway = new Gateway(options);
  const http = createServer((incoming, outgoing) => gateway.handle(incoming, outgoing));
  await new Promise<void>((resolve) => http.listen(0, resolve));
  t.after(() => http.close());
  const { port } = http.address() as { port: number };
  const response = await fetch(`http://localhost:${port}/v3/kv/range`, { method: 'POST', body: '{}' });
  assert.equal(response.status, 503);
  assert.deepEqual(await response.json(), {
    error: 'this member is starting',
    code: 14,
    message: 'this member is starting',
  });
});

test('a malformed timeout header is rejected', async (t) => {
  const { address } = await runEtcd(t);
  for (const [given, status] of [
    ['x', 400],
    ['1', 400],
    ['123456789S', 400],
    ['5S', 200],
  ] as const) {
    const connection = await RawConnection.open(address);
    const body = JSON.stringify({ key: FOO });
    const head = `POST /v3/kv/range HTTP/1.1\r\nHost: x\r\nGrpc-Timeout: ${given}\r\nContent-Length: ${body.length}`;
    connection.socket.end(`${head}\r\n\r\n${body}`);
    await connection.ended;
    assert.match(connection.received, new RegExp(`^HTTP/1.1 ${status} `));
    if (status === 400) assert.ok(connection.received.includes(`"message":"invalid grpc-timeout: ${given}"`));
  }
});

test('calls over the concurrency limit are rejected', async (t) => {
  const server = await runEtcd(t, { budget: { requestsMax: 1 } });
  await postJson(server, '/v3/lock/lock', { name: FOO });
  const waiting = new JsonStream(server, '/v3/lock/lock');
  waiting.request.end(JSON.stringify({ name: FOO }));
  await until(() => server.member.metrics().watchers === 1);
  assert.equal((await postJson(server, '/v3/kv/range', { key: FOO })).status, 503);
  waiting.request.destroy();
  await until(() => server.member.metrics().watchers === 0);
  await yieldEventLoop();
  assert.equal((await postJson(server, '/v3/kv/range', { key: FOO })).status, 200);
});

function rawCall(path: string, message: unknown): string {
  const body = JSON.stringify(message);
  return `POST ${path} HTTP/1.1\r\nHost: x\r\nContent-Length: ${body.length}\r\n\r\n${body}`;
}

test('half-closing the connection cancels a waiting lock or watch, but not a put', async (t) => {
  const server = await runEtcd(t);
  const answered = await RawConnection.open(server.address);
  answered.socket.end(rawCall('/v3/kv/put', { key: FOO }));
  await answered.ended;
  assert.match(answered.received, /^HTTP\/1\.1 200 OK[^]*"revision":"2"/);
  await postJson(server, '/v3/lock/lock', { name: FOO });
  for (const [path, message] of [
    ['/v3/lock/lock', { name: FOO }],
    ['/v3/watch', { create_request: { key: FOO } }],
  ] as const) {
    const waiting = await RawConnection.open(server.address);
    waiting.write(rawCall(path, message));
    await until(() => server.member.metrics().watchers === 1);
    waiting.socket.end();
    await waiting.ended;
    await until(() => server.member.metrics().watchers === 0);
  }
});

test('the gateway honors the Grpc-Metadata-* and Grpc-Timeout headers', async (t) => {
  const server = await runEtcd(t, { executor: (executor) => executorWith(executor, { hasLeader: () => false }) });
  const answer = await postJson(server, '/v3/kv/range', { key: FOO }, { 'Grpc-Metadata-hasleader': 'true' });
  assert.deepEqual([answer.status, answer.body.message], [503, 'etcdserver: no leader']);
  await postJson(server, '/v3/lock/lock', { name: FOO });
  const late = await postJson(server, '/v3/lock/lock', { name: FOO }, { 'Grpc-Timeout': '30m' });
  assert.deepEqual([late.status, late.body.code], [504, 4]);
  const { body } = await postJson(server, '/v3/kv/range', { key: base64('foo/'), range_end: base64('foo0') });
  assert.equal(body.count, '1', 'the place in the queue is given up');
});

test('watch: results stream as JSON lines, and continue after the request body ends', async (t) => {
  const server = await runEtcd(t);
  const watch = new JsonStream(server, '/v3/watch');
  watch.request.end(`{"create_request":{"key":"${FOO}"}}\n{"create_request":{"key":"${FOO}","prev_kv":true}}`);
  assert.deepEqual((await watch.next()).result, {
    header: { cluster_id: '1', member_id: '1', revision: '1' },
    created: true,
  });
  assert.equal((await watch.next()).result.watch_id, '1');
  for (const value of ['a', 'b']) {
    await postJson(server, '/v3/kv/put', { key: FOO, value: base64(value) });
    await watch.until(() => watch.received.length >= 2);
    const results = [await watch.next(), await watch.next()].map(({ result }) => result);
    const plain = results.find(({ watch_id }) => watch_id === undefined);
    assert.deepEqual(plain.events.length, 1);
    assert.equal(plain.events[0].kv.value, base64(value));
    assert.equal(plain.events[0].prev_kv, undefined);
    const previous = results.find(({ watch_id }) => watch_id === '1');
    assert.equal(previous.events[0].prev_kv?.value, value === 'b' ? base64('a') : undefined);
  }
  watch.request.destroy();
  await until(() => server.member.metrics().watchers === 0);
});

test('watch: requests are parsed correctly no matter how the body is split into chunks', async (t) => {
  const server = await runEtcd(t);
  const watch = new JsonStream(server, '/v3/watch');
  const create = JSON.stringify({ create_request: { key: FOO, watch_id: '7' } });
  for (const char of create) watch.send(char);
  assert.equal((await watch.next()).result.watch_id, '7');
  watch.send({ progress_request: {} });
  assert.deepEqual((await watch.next()).result.watch_id, '-1');
  watch.send(' \n{"cancel_request":{"watch_id":7}}');
  assert.equal((await watch.next()).result.canceled, true);
  assert.equal(server.member.metrics().watchers, 0);
  watch.request.destroy();
  await watch.ended();
});

test('a stream is rejected for malformed JSON only if the error is in its first message', async (t) => {
  const server = await runEtcd(t);
  for (const first of ['junk', '[]', '{"create_request":7}', '{"create_request"}', '{"create_request":']) {
    const watch = new JsonStream(server, '/v3/watch');
    watch.request.end(first);
    const { error } = await watch.next();
    assert.equal(watch.response?.statusCode, 400);
    assert.equal(error.code, 3);
    await watch.ended();
  }
  const watch = new JsonStream(server, '/v3/watch');
  watch.request.end(`{"create_request":{"key":"${FOO}"}} junk {"create_request":{"key":"${FOO}"}}`);
  await watch.next();
  await postJson(server, '/v3/kv/put', { key: FOO });
  assert.equal((await watch.next()).result.events.length, 1);
  assert.equal(server.member.metrics().watchers, 1);
  watch.request.destroy();
  await until(() => server.member.metrics().watchers === 0);
});

test('lease keep-alive: the stream responds to each request in order until the request body ends', async (t) => {
  const server = await runEtcd(t);
  await postJson(server, '/v3/lease/grant', { ID: '5', TTL: 60 });
  const renewals = new JsonStream(server, '/v3/lease/keepalive');
  renewals.send({ ID: 5 });
  assert.deepEqual((await renewals.next()).result, {
    header: { cluster_id: '1', member_id: '1', revision: '1' },
    ID: '5',
    TTL: '60',
  });
  renewals.send('{"ID":6}{"ID":5}');
  renewals.request.end();
  assert.equal((await renewals.next()).result.TTL, undefined);
  assert.equal((await renewals.next()).result.ID, '5');
  await renewals.ended();
});

test('the gateway streams Snapshot and Observe responses', async (t) => {
  const server = await runEtcd(t);
  await postJson(server, '/v3/kv/put', { key: FOO, value: base64('bar') });
  const snapshot = new JsonStream(server, '/v3/maintenance/snapshot');
  snapshot.request.end('{}');
  await snapshot.ended();
  const blobs = snapshot.received.map(({ result }) => Buffer.from(result.blob, 'base64'));
  assert.equal(blobs.at(-1)?.length, 32);
  const observe = new JsonStream(server, '/v3/election/observe');
  observe.request.end(JSON.stringify({ name: FOO }));
  await until(() => server.member.metrics().watchers === 1);
  await postJson(server, '/v3/election/campaign', { name: FOO, value: base64('me') });
  assert.equal((await observe.next()).result.kv.value, base64('me'));
  observe.request.destroy();
  await until(() => server.member.metrics().watchers === 0);
});

test('output buffered for a stalled client is bounded, and no data is lost', async (t) => {
  const server = await runEtcd(t);
  const watch = new JsonStream(server, '/v3/watch');
  watch.request.end(`{"create_request":{"key":"${FOO}"}}`);
  await watch.next();
  watch.response?.pause();
  const writes = 100;
  for (let count = 0; count < writes; count += 1) {
    await server.member.kv.put('foo', Buffer.alloc(200_000));
    await yieldEventLoop(1);
  }
  assert.equal(server.member.metrics().slowWatchers, 1, 'the watcher is held back');
  watch.response?.resume();
  const versions: number[] = [];
  while (versions.length < writes) {
    const { result } = await watch.next();
    for (const { kv } of result.events) versions.push(Number(kv.version));
  }
  assert.deepEqual(
    versions,
    Array.from({ length: writes }, (_, index) => index + 1),
  );
  watch.request.destroy();
  await until(() => server.member.metrics().watchers === 0);
});

test('shutdown lets a unary call in progress finish', async (t) => {
  let resume: (() => void) | undefined;
  const server = await runEtcd(t, {
    executor: (executor) =>
      executorWith(executor, {
        execute: (...args) => {
          resume = () => executor.execute(...args);
        },
      }),
  });
  const put = postJson(server, '/v3/kv/put', { key: FOO });
  await until(() => resume !== undefined);

  server.etcd.beginStop();
  await yieldEventLoop();
  resume?.();
  const { status, body } = await put;
  assert.deepEqual([status, body.header?.revision], [200, '2']);
});

test('shutdown ends open streams and waiting Lock calls with a 503 error', async (t) => {
  const server = await runEtcd(t);
  const watch = new JsonStream(server, '/v3/watch');
  watch.send({ create_request: { key: FOO } });
  await watch.next();
  const renewals = new JsonStream(server, '/v3/lease/keepalive');
  renewals.send({ ID: 1 });
  await renewals.next();
  await postJson(server, '/v3/lock/lock', { name: FOO });
  const lock = postJson(server, '/v3/lock/lock', { name: FOO });
  await until(() => server.member.metrics().watchers === 2);
  server.etcd.beginStop();
  for (const stream of [watch, renewals]) {
    const { error } = await stream.next();
    assert.deepEqual([error.code, error.message, error.http_code], [14, 'etcdserver: server stopped', 503]);
    await stream.ended();
  }
  assert.equal((await lock).status, 503);
  assert.equal((await postJson(server, '/v3/watch', {})).status, 503);
  assert.equal(server.member.metrics().watchers, 0);
});

test("streams use one HTTP chunk per message and report errors in etcd 3.4's format", async (t) => {
  const server = await runEtcd(t);
  const connection = await RawConnection.open(server.address);
  t.after(() => connection.socket.destroy());
  const body = JSON.stringify({ create_request: { key: FOO } });
  connection.write(`POST /v3/watch HTTP/1.1\r\nHost: localhost\r\nContent-Length: ${body.length}\r\n\r\n${body}`);
  await connection.until(/"created"/);
  const sizes = [100, 5000, 200_000];
  for (const [index, size] of sizes.entries()) {
    await server.member.kv.put('foo', 'x'.repeat(size));
    await connection.until(new RegExp(`"version":"${index + 1}"[^\\n]*\\n\\r\\n`));
  }
  server.etcd.beginStop();
  await connection.until(/\r\n0\r\n\r\n$/);
  const { received } = connection;
  const pieces = received.slice(received.indexOf('\r\n\r\n') + 4, -'\r\n0\r\n\r\n'.length).split('\r\n');
  const messages = [];
  for (let at = 0; at < pieces.length; at += 2) {
    const [size = '', chunk = ''] = pieces.slice(at);
    assert.equal(Number.parseInt(size, 16), chunk.length);
    messages.push(JSON.parse(chunk));
  }
  assert.deepEqual(
    messages.slice(1, -1).map(({ result }) => atob(result.events[0].kv.value).length),
    sizes,
  );
  const message = 'etcdserver: server stopped';
  const error = { code: 14, message, grpc_code: 14, http_code: 503, http_status: 'Service Unavailable' };
  assert.deepEqual(messages.at(-1), { error });
});
