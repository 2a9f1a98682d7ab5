/**
 * Tests whose share the requests, watches and connections of real clients spend, and what they see when it is used up.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type ClientHttp2Stream, connect } from 'node:http2';
import { type TestContext, test } from 'node:test';
import { PutRequest, RangeRequest, SERVICES } from '@quorate/proto';
import { PASSWORD, setUpAuth } from '@quorate/testkit/servers/auth-server';
import {
  base64,
  bytes,
  call,
  executorWith,
  JsonStream,
  postJson,
  runEtcd,
  type TestEtcdOptions,
  until,
  WatchCall,
} from '@quorate/testkit/servers/server';
import { RawConnection } from '@quorate/testkit/servers/sockets';

const KIB = 1024;
const KV = SERVICES['etcdserverpb.KV'];
const basic = (password: string): string => `Basic ${btoa(`reader:${password}`)}`;
const frame = (type: number, length: number): Buffer =>
  Buffer.concat([
    Buffer.from([0, length >> 8, length & 255, type, 0, 0, 0, 0, type === 4 ? 0 : 1]),
    Buffer.alloc(length),
  ]);

async function scene(t: TestContext, budget: TestEtcdOptions['budget']) {
  const server = await runEtcd(t, { budget: { bytesMax: 1024 * KIB, ...budget } });
  return { server, tokens: await setUpAuth(server) };
}

/** Creates watches of 50 KiB, which is twice their key, until one is refused. Returns their number and the reason. */
async function fill(stream: WatchCall): Promise<{ count: number; reason: string }> {
  for (let count = 0; count < 100; count += 1) {
    stream.create({ key: bytes(`shared${count}`.padEnd(25 * KIB, 'k')) });
    const { canceled, cancelReason } = await stream.next();
    if (canceled) return { count, reason: cancelReason };
  }
  return assert.fail('no watch was refused');
}

test("when one user's watches fill the memory budget, some are cancelled to make room for another user", async (t) => {
  const { server, tokens } = await scene(t, {});
  const first = new WatchCall(server, { authorization: basic(PASSWORD) });
  first.create({ key: bytes('shared') });
  await first.next();
  const { count, reason } = await fill(first);
  assert.ok(count >= 18 && count <= 20, `${count} watches`);
  assert.match(reason, /heap allows 1048576 bytes$/);
  const second = new WatchCall(server, { token: tokens.writer });
  const gained = (await fill(second)).count;
  assert.ok(gained >= 8, `${gained} watches`);
  const lost = await first.next();
  assert.deepEqual([lost.watchId, lost.canceled, lost.cancelReason], [count, true, reason]);
  await call(server, KV.Put, { key: bytes('shared') }, { token: tokens.root });
  await first.until(() => first.received.some(({ events }) => events.length > 0));
  assert.equal(first.isEnded, false);
  for (const { stream } of [first, second]) stream.cancel();
  await until(() => server.budget.memory.used === 0);
});

test('the memory budget treats a request with a wrong password as unauthenticated', async (t) => {
  const { server, tokens } = await scene(t, {});
  const own = new WatchCall(server, { token: tokens.reader });
  own.create({ key: bytes('shared'.padEnd(150 * KIB, 'k')) });
  await own.next();
  const stranger = await RawConnection.open(server.address);
  const head = `POST /v3/kv/put HTTP/1.1\r\nHost: x\r\nAuthorization: ${basic('wrong')}\r\nContent-Length: 999999`;
  stranger.write(`${head}\r\n\r\n${' '.repeat(600 * KIB)}`);
  assert.match(await stranger.until(/bytes for unauthenticated callers/), /^HTTP\/1\.1 503 /);
  assert.deepEqual([own.received, server.member.metrics().watchers], [[], 1]);
  own.stream.cancel();
});

test('login throttling also applies when a password is checked for memory accounting', async (t) => {
  const { server } = await scene(t, {});
  await call(server, KV.Range, { key: bytes('shared') }, { authorization: basic(PASSWORD) });
  const isStranger = (password: string, host = '127.0.0.1'): boolean =>
    server.budget.reservationOptionsOf({ host, authorization: basic(password) }).identity.isUnauthenticated;
  t.mock.method(Date, 'now', () => 0);
  // The budget asks about one request many times.
  for (let count = 0; count < 10; count += 1) assert.equal(isStranger('outdated'), true);
  assert.equal(isStranger(PASSWORD), false);
  for (let count = 0; count < 5; count += 1) isStranger(`guess ${count}`);
  assert.deepEqual([isStranger(PASSWORD), isStranger(PASSWORD, '127.0.0.2')], [true, false]);
});

test('a client can still read large ranges after filling the memory budget with watches', async (t) => {
  const server = await runEtcd(t, { budget: { bytesMax: 4096 * KIB } });
  for (let count = 0; count < 10; count += 1) await server.member.kv.put(`pods/${count}`, Buffer.alloc(500 * KIB));
  const stream = new WatchCall(server);
  for (let count = 0; count < 3800; count += 1) stream.create({ key: bytes(`pods/${count}`) });
  await stream.until(() => stream.received.length === 3800);
  const { memory, unread } = server.budget;
  assert.ok(memory.used > 0.9 * memory.limit);
  const list = async (): Promise<number> => {
    const response = await fetch(`http://${server.address}/v3/kv/range`, {
      method: 'POST',
      body: JSON.stringify({ key: base64('pods/'), range_end: base64('pods0') }),
    });
    return ((await response.json()) as { kvs: unknown[] }).kvs.length;
  };
  const page = async (): Promise<number> =>
    (await call(server, KV.Range, { key: bytes('pods/'), rangeEnd: bytes('pods0'), limit: 7 })).kvs.length;
  assert.deepEqual(await Promise.all([list(), page(), page(), page()]), [10, 7, 7, 7]);
  assert.deepEqual([memory.refusals, memory.evictions, unread.evictions], [0, 0, 0]);

  // The program that embeds the member is no caller, and so needs no room.
  memory.limit = 0;
  await server.member.kv.put('pods/3799', 'new');
  await stream.until(() => stream.received.some(({ events }) => events.length > 0));
  stream.stream.cancel();
});

test('a partially received message times out, but an idle stream does not', async (t) => {
  const server = await runEtcd(t, { budget: { receiveTimeoutMs: 1 } });
  const [idle, begun] = [new JsonStream(server, '/v3/watch'), new JsonStream(server, '/v3/lease/keepalive')];
  idle.send({ create_request: { key: base64('a') } });
  await idle.next();
  begun.send('{"ID":');
  const session = connect(`http://${server.address}`);
  t.after(() => session.destroy());
  const stream = session.request({
    ':method': 'POST',
    ':path': '/etcdserverpb.Watch/Watch',
    'content-type': 'application/grpc',
  });
  stream.write(Buffer.from([0, 0, 0, 0, 9, 1]));
  const [[headers], { error }] = await Promise.all([once(stream, 'response'), begun.next()]);
  for (const text of [headers['grpc-message'], error.message]) {
    assert.match(text, /the limit is 1 ms \(ROUTER_REQUEST_TIMEOUT\)/);
  }
  await server.member.kv.put('a', '1');
  assert.equal((await idle.next()).result.events.length, 1);
  idle.request.destroy();
});

test('an incomplete HTTP/2 header block counts against the memory budget', async (t) => {
  const server = await runEtcd(t, { budget: { bytesMax: 100 * KIB } });
  const connection = await RawConnection.open(server.address);
  connection.write('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n');
  connection.socket.write(Buffer.concat([frame(4, 0), frame(1, 16_000), ...Array(7).fill(frame(9, 16_000))]));
  await connection.until(/heap allows 102400 bytes/);
  assert.equal(server.budget.memory.used, 0);
  connection.socket.destroy();
});

test('a watcher that pauses reading uses bounded memory and receives every event when it resumes', async (t) => {
  const { server, tokens } = await scene(t, { unreadBytesMax: 100 * KIB });
  const slow = new WatchCall(server, { token: tokens.reader });
  slow.create({ key: bytes('shared') });
  await slow.next();
  slow.stream.pause();
  let puts = 0;
  for (; server.budget.unread.used === 0 || puts % 20 !== 0; puts += 1) {
    await call(server, KV.Put, { key: bytes('shared'), value: Buffer.alloc(50 * KIB) }, { token: tokens.writer });
    assert.equal((await call(server, KV.Range, { key: bytes('mine') }, { token: tokens.root })).count, 1);
  }
  assert.ok(server.budget.unread.used < 200 * KIB);
  slow.stream.resume();
  await slow.until(() => slow.received.flatMap(({ events }) => events).length === puts);
  assert.deepEqual([slow.isEnded, server.budget.unread.used], [false, 0]);
  slow.stream.cancel();
});

test('one user cannot lock out other users or health probes by using all connections', async (t) => {
  const { server, tokens } = await scene(t, { connectionsMax: 4 });
  await until(() => server.budget.connections.used === 0);
  const opened: RawConnection[] = [];
  const ask = async (path: string, token: string, body = '{"create_request":{"key":"c2hhcmVk"}}'): Promise<string> => {
    const connection = await RawConnection.open(server.address);
    opened.push(connection);
    const method = path === '/livez' ? 'GET' : 'POST';
    connection.write(
      `${method} ${path} HTTP/1.1\r\nHost: x\r\nAuthorization: ${token}\r\nContent-Length: ${body.length}\r\n\r\n${body}`,
    );
    return await connection.until(/\r\n\r\n[^]+/);
  };
  for (let count = 0; count < 4; count += 1) assert.match(await ask('/v3/watch', tokens.reader), /"created":true/);
  assert.match(await ask('/v3/watch', tokens.reader), / 503 [^]*QUORATE_HTTP_CONNECTIONS_MAX allows 4/);
  assert.match(await ask('/livez', '', ''), / 200 /);
  assert.match(
    await ask('/v3/auth/authenticate', '', JSON.stringify({ name: 'writer', password: PASSWORD })),
    /"token"/,
  );
  assert.equal(server.member.metrics().watchers, 4);
  assert.match(await ask('/v3/watch', tokens.writer), /"created":true/);
  await opened[3]?.ended;
  for (const { socket } of opened) socket.destroy();
});

const fields = (count: number): string => 'name: value\r\n'.repeat(count);
const post = (path: string, body: object): string =>
  `POST ${path} HTTP/1.1\r\nHost: x\r\nContent-Length: ${JSON.stringify(body).length}\r\n\r\n${JSON.stringify(body)}`;

/** Opens a call on a connection of its own, and returns it with the bytes that carry `message`. */
function rawCall(t: TestContext, address: string, path: string, message: Uint8Array): [ClientHttp2Stream, Buffer] {
  const session = connect(`http://${address}`).on('error', () => {});
  t.after(() => session.destroy());
  const framed = Buffer.concat([Buffer.alloc(5), message]);
  framed.writeUInt32BE(message.length, 1);
  const stream = session.request({ ':method': 'POST', ':path': path, 'content-type': 'application/grpc' });
  return [stream.on('error', () => {}), framed];
}

test('partially received HTTP headers on a keep-alive connection count against the memory budget', async (t) => {
  const server = await runEtcd(t, { budget: { bytesMax: 80 * KIB } });
  const { memory } = server.budget;
  const connection = await RawConnection.open(server.address);
  t.after(() => connection.socket.destroy());
  connection.write(`POST /v3/kv/put HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n${fields(100)}\r\n`);
  connection.write(`e\r\n{"key":"YQ=="}\r\n0\r\n${fields(990)}\r\n`);
  await connection.until(/^HTTP\/1\.1 200 [^]*revision/);
  await until(() => memory.used === 0);
  connection.write(`GET /key/a HTTP/1.1\r\n${fields(300)}`);
  await until(() => memory.used > 40 * KIB);
  connection.write(fields(490));
  await connection.until(/HTTP\/1\.1 503 [^]*heap allows 81920 bytes/);
  assert.equal(memory.used, 0);
});

test("large unread responses do not block the same caller's small reads or watch events", async (t) => {
  const server = await runEtcd(t, { budget: { unreadBytesMax: 1000 * KIB } });
  const { unread } = server.budget;
  // The readers stand for slow ones, which are not dropped.
  t.mock.method(unread, 'dropStalled', () => {});
  await server.member.kv.put('large', Buffer.alloc(400 * KIB));
  const watching = new WatchCall(server);
  watching.create({ key: bytes('small') });
  await watching.next();
  for (let count = 0; count < 8; count += 1) {
    const [stream, framed] = rawCall(t, server.address, KV.Range.path, RangeRequest.encode({ key: bytes('large') }));
    stream.end(framed);
  }
  await until(() => unread.used > unread.limit);
  await server.member.kv.put('small', '1');
  assert.equal((await watching.next()).events.length, 1);
  assert.equal((await call(server, KV.Range, { key: bytes('small') })).count, 1);
  assert.equal((await call(server, KV.Txn, { success: [{ requestRange: { key: bytes('small') } }] })).succeeded, true);
  // An event that exceeds the stream's window leaves a backlog for a moment, and the next one must not wait because of
  // it.
  await Promise.all([server.member.kv.put('small', Buffer.alloc(70 * KIB)), server.member.kv.put('small', '2')]);
  await watching.until(() => watching.received.flatMap(({ events }) => events).length === 2);
  const list = await postJson(server, '/v3/kv/range', { key: base64('s'), range_end: base64('t') });
  assert.equal(list.status, 200);
  assert.ok(unread.used <= unread.limit + 400 * KIB, `${unread.used} bytes`);
  watching.stream.cancel();
});

test('an upload may take longer than the receive timeout as long as data keeps arriving fast enough', async (t) => {
  const server = await runEtcd(t, { budget: { receiveTimeoutMs: 1_000 } });
  const message = PutRequest.encode({ key: bytes('a'), value: Buffer.alloc(1000 * KIB) });
  const [steady, framed] = rawCall(t, server.address, KV.Put.path, message);
  const [trickle] = rawCall(t, server.address, KV.Put.path, message);
  const responses = [once(trickle, 'response'), once(steady, 'response')] as const;
  let sent = 0;
  const timer = setInterval(() => {
    steady.write(framed.subarray(sent * KIB, (sent + 1) * KIB));
    // The trickle begins later, so its deadline is not the first.
    if (sent > 0) trickle.write(framed.subarray(sent - 1, sent));
    sent += 1;
  }, 50);
  t.after(() => clearInterval(timer));
  assert.match((await responses[0])[0]['grpc-message'], /did not arrive in time/);
  clearInterval(timer);
  steady.end(framed.subarray(sent * KIB));
  assert.equal((await responses[1])[0]['grpc-message'], undefined);
});

test('the IDs of watches cancelled by compaction count against the memory budget', async (t) => {
  const server = await runEtcd(t, { budget: { bytesMax: 32 * KIB } });
  const { memory } = server.budget;
  for (const value of ['1', '2', '3']) await server.member.kv.put('a', value);
  await call(server, KV.Compact, { revision: 3 });
  const stream = new WatchCall(server);
  const retry = async (): Promise<void> => {
    stream.create({ key: bytes('a'), startRevision: 1 });
    await stream.next();
    await stream.next();
  };
  await retry();
  const before = memory.used;
  for (let count = 0; count < 300; count += 1) await retry();
  assert.equal(memory.used - before, 300 * 64);
  memory.limit = 16 * KIB;
  stream.create({ key: bytes('a') });
  await until(() => memory.used === 0);
});

/** Runs a member whose writes wait in `held` until the test runs them. */
async function withHeldWrites(t: TestContext) {
  const held: (() => void)[] = [];
  const server = await runEtcd(t, {
    executor: (executor) =>
      executorWith(executor, {
        execute: (...given) => void held.push(() => executor.execute(...given)),
        put: (...given) => void held.push(() => executor.put(...given)),
      }),
  });
  return { server, held };
}

test('a pipelined watch request is cleaned up if the client disconnects before the watch starts', async (t) => {
  const { server, held } = await withHeldWrites(t);
  const connection = await RawConnection.open(server.address);
  t.after(() => connection.socket.destroy());
  connection.socket.end(post('/v3/kv/put', { key: 'YQ==' }) + post('/v3/watch', { create_request: { key: 'YQ==' } }));
  await until(() => held.length === 1);
  // The end of the input has arrived once a later connection is served.
  await postJson(server, '/v3/kv/range', { key: 'YQ==' });
  held[0]?.();
  await connection.until(/^HTTP\/1\.1 200 /);
  await until(() => connection.socket.destroyed && server.budget.memory.used === 0);
});

test('a write counts against the memory budget until it completes, even if the client disconnects', async (t) => {
  const { server, held } = await withHeldWrites(t);
  const { memory, connections } = server.budget;
  const value = Buffer.alloc(100 * KIB);
  const [stream, framed] = rawCall(t, server.address, KV.Put.path, PutRequest.encode({ key: bytes('a'), value }));
  stream.end(framed);
  const connection = await RawConnection.open(server.address);
  connection.write(post('/v3/kv/put', { key: 'YQ==', value: value.toString('base64') }));
  await until(() => held.length === 2);
  const open = connections.used;
  stream.session?.destroy();
  connection.socket.resetAndDestroy();
  await until(() => connections.used === open - 2);
  assert.ok(memory.used > 200 * KIB, `${memory.used} bytes`);
  for (const write of held) write();
  await until(() => memory.used === 0);
});

test("a caller's watches cannot use up the memory needed for its other requests", async (t) => {
  const server = await runEtcd(t, { budget: { bytesMax: 1024 * KIB } });
  const stream = new WatchCall(server);
  for (let count = 0; count < 1100; count += 1) stream.create({ key: bytes('a') });
  await stream.until(() => stream.received.length === 1100);
  assert.equal(stream.received.at(-1)?.canceled, true);
  await call(server, KV.Put, { key: bytes('b'), value: Buffer.alloc(100 * KIB) });
  assert.equal(server.budget.memory.evictions, 0);
  // Streams whose watches are refused cannot take that room either.
  const others: WatchCall[] = [];
  for (let count = 0; count < 70; count += 1) {
    const other = new WatchCall(server);
    others.push(other);
    other.create({ key: bytes('a') });
    await until(() => other.isEnded);
  }
  await call(server, KV.Put, { key: bytes('b'), value: Buffer.alloc(100 * KIB) });
  assert.equal(stream.received.length, 1100);
  for (const one of [stream, ...others]) one.stream.cancel();
});

test('a large /key response is built only after the caller is authorized and memory is available', async (t) => {
  const { server, tokens } = await scene(t, { bytesMax: 16_384 * KIB, unreadBytesMax: 100 * KIB });
  const value = Buffer.alloc(900 * KIB, 1);
  for (const key of ['shared', 'secret']) {
    await call(server, KV.Put, { key: bytes(key), value }, { token: tokens.root });
  }
  const get = (key: string, authorization: string): Promise<Response> =>
    fetch(`http://${server.address}/key/${key}`, { headers: { authorization } });
  assert.deepEqual([(await get('secret', tokens.reader)).status, (await get('secret', '')).status], [403, 401]);
  const slow = await RawConnection.open(server.address);
  t.after(() => slow.socket.destroy());
  slow.socket.pause();
  slow.write(`GET /key/shared HTTP/1.1\r\nHost: x\r\nAuthorization: ${tokens.reader}\r\n\r\n`);
  await until(() => server.budget.unread.used > 0);
  const waits = t.mock.method(server.budget.unread, 'wait');
  const second = get('shared', tokens.reader);
  await until(() => waits.mock.callCount() > 0);
  slow.socket.destroy();
  assert.deepEqual(await (await second).json(), { shared: value.toString() });
});
