/** Tests the HTTP server on real sockets: limits, deadlines, pipelining and graceful shutdown. */
import assert from 'node:assert/strict';
import { Socket } from 'node:net';
import { type TestContext, test } from 'node:test';
import { run } from '@quorate/testkit/servers/http-servers';
import { RawConnection, waitFor } from '@quorate/testkit/servers/sockets';
import { formatAddress } from '../../src/config/address.js';
import { PIPELINED_MAX, Pipelines } from '../../src/http/pipelines.js';

const post = (body: string, more = ''): string =>
  `POST /key HTTP/1.1\r\nHost: x\r\nContent-Length: ${Buffer.byteLength(body)}\r\n${more}\r\n${body}`;
const get = (path: string): string => `GET ${path} HTTP/1.1\r\nHost: x\r\n\r\n`;

/** Stops the clock and the timeouts for one test. Returns a function that lets time pass. */
function stopClock({ mock }: TestContext): (ms: number) => void {
  let nowMs = 0;
  mock.method(performance, 'now', () => nowMs);
  mock.timers.enable({ apis: ['setTimeout'] });
  return (ms) => {
    nowMs += ms;
    mock.timers.tick(ms);
  };
}

test('a response includes the status, content type, content length and body', async (t) => {
  const { address } = await run(t);
  const connection = await RawConnection.open(address);
  connection.write(post('{"key":"a","value":"b"}'));
  const created = await connection.until(/successfully!/);
  assert.match(created, /^HTTP\/1\.1 201 Created\r\n/);
  assert.match(created, /content-type: text\/plain; charset=utf-8\r\n/);
  assert.match(created, /content-length: 25\r\n/);
  connection.write(post('{"key":"a","value":"b"}'));
  const conflict = await connection.until(/already exists\n/);
  assert.match(conflict, /HTTP\/1\.1 409 Conflict\r\n/);
  assert.ok(conflict.endsWith('\r\n\r\nkey already exists\n'));
});

test('pipelined requests are executed and answered in order', async (t) => {
  const { address, member } = await run(t);
  member.failureMode = 'slow';
  const connection = await RawConnection.open(address);
  const read = get('/key/a?consistency=serializable');
  const remove = 'DELETE /key/a HTTP/1.1\r\nHost: x\r\n\r\n';
  connection.write(post('{"key":"a","value":"b"}') + get('/hello') + read + remove + read);
  await waitFor(() => member.delayedCalls === 1);
  assert.deepEqual([connection.received, member.lastReads], ['', []]);
  member.release();
  await waitFor(() => member.lastReads.length === 1 && member.delayedCalls === 1);
  member.release();
  const all = await connection.until(/key not found\n/);
  const statuses = [201, 200, 200, 200, 404].map((status) => `HTTP/1.1 ${status}`);
  assert.deepEqual(all.match(/HTTP\/1\.1 \d+/g), statuses);
});

test('a request over the pipelining limit is rejected, and the connection is closed', async (t) => {
  const { address, member } = await run(t);
  member.failureMode = 'slow';
  const connection = await RawConnection.open(address);
  const entered = t.mock.method(Pipelines.prototype, 'enter');
  connection.write(post('{"key":"a","value":"b"}') + get('/hello').repeat(PIPELINED_MAX + 10));
  await waitFor(() => member.delayedCalls === 1);
  member.release();
  await connection.ended;
  const statuses = connection.received.match(/HTTP\/1\.1 \d+/g) ?? [];
  assert.equal(statuses.length, PIPELINED_MAX + 2);
  // node:http would keep the later requests until the socket has closed.
  assert.equal(entered.mock.callCount(), PIPELINED_MAX + 2);
  assert.deepEqual([statuses.at(0), statuses.at(1), statuses.at(-1)], ['HTTP/1.1 201', 'HTTP/1.1 200', 'HTTP/1.1 503']);
  assert.match(connection.received, /too many pending requests on this connection\n$/);
});

test('queued requests are not executed after their connection closes', async (t) => {
  const { address, member, observed } = await run(t);
  member.failureMode = 'slow';
  const connection = await RawConnection.open(address);
  connection.write(post('{"key":"a","value":"b"}') + post('{"key":"c","value":"d"}'));
  await waitFor(() => member.delayedCalls === 1);
  connection.socket.resetAndDestroy();
  await waitFor(() => observed.length === 1);
  member.release();
  await waitFor(() => member.entries.size === 1);
  assert.deepEqual([...member.entries.keys()], ['a']);
});

test('a client that half-closes after its request still gets the response', async (t) => {
  const { address, member, server } = await run(t);
  const further = formatAddress(await server.listen('localhost:0'));
  for (const [n, at] of [address, further].entries()) {
    member.failureMode = 'slow';
    const connection = await RawConnection.open(at);
    connection.socket.end(post(`{"key":"a${n}","value":"b"}`));
    await waitFor(() => member.delayedCalls === 1);
    member.release();
    await connection.ended;
    assert.match(connection.received, /^HTTP\/1\.1 201 Created\r\n/);
    const silent = await RawConnection.open(at);
    silent.socket.end();
    await silent.ended;
    assert.equal(silent.received, '');
  }
});

test('a request with an oversized Content-Length is rejected before its body is sent', async (t) => {
  const { address } = await run(t);
  const connection = await RawConnection.open(address);
  connection.write('POST /key HTTP/1.1\r\nHost: x\r\nContent-Length: 2049\r\n\r\n');
  const answer = await connection.until(/request body too large: QUORATE_HTTP_BODY_MAX_BYTES allows 2048 bytes\n/);
  assert.match(answer, /^HTTP\/1\.1 413 /);
  assert.match(answer, /connection: close\r\n/);
  connection.socket.end();
  await connection.ended;
});

test('a streamed body is aborted when it exceeds the size limit', async (t) => {
  const { address, member } = await run(t);
  const connection = await RawConnection.open(address);
  connection.write('POST /key HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n');
  for (let sent = 0; sent <= 2048; sent += 256) connection.write(`100\r\n${'x'.repeat(256)}\r\n`);
  const answer = await connection.until(/request body too large: QUORATE_HTTP_BODY_MAX_BYTES allows 2048 bytes\n/);
  assert.match(answer, /^HTTP\/1\.1 413 /);
  connection.write('0\r\n\r\n');
  await connection.ended;
  assert.equal(member.entries.size, 0);
});

test('a body exactly at the size limit is accepted', async (t) => {
  const { address } = await run(t);
  const connection = await RawConnection.open(address);
  connection.write(post('{"key":"a","value":"b"}'.padEnd(2048)));
  await connection.until(/201 Created/);
});

test('a request with `Expect: 100-continue` gets either `100 Continue` or an error', async (t) => {
  const { address } = await run(t);
  const good = await RawConnection.open(address);
  const body = '{"key":"a","value":"b"}';
  good.write(`POST /key HTTP/1.1\r\nHost: x\r\nExpect: 100-continue\r\nContent-Length: ${body.length}\r\n\r\n`);
  await good.until(/^HTTP\/1\.1 100 Continue/);
  good.write(body);
  await good.until(/201 Created/);
  const bad = await RawConnection.open(address);
  bad.write('POST /key HTTP/1.1\r\nHost: x\r\nExpect: 100-continue\r\nContent-Length: 9999\r\n\r\n');
  await bad.until(/^HTTP\/1\.1 413 /);
  bad.socket.end();
});

test('GET and DELETE do not wait for a body', async (t) => {
  const { address } = await run(t);
  const connection = await RawConnection.open(address);
  connection.write('GET /hello HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\n\r\n');
  await connection.until(/world!/);
});

test('a 504 timeout reports an unknown outcome for a write, but not for a read', async (t) => {
  const pass = stopClock(t);
  const { address, member, observed } = await run(t, { httpTimeoutMs: 60_000, writeTimeoutMs: 20 });
  member.failureMode = 'slow';
  const write = await RawConnection.open(address);
  write.write(post('{"key":"a","value":"b"}'));
  await waitFor(() => member.delayedCalls === 1);
  pass(20);
  assert.match(
    await write.until(/\n$/),
    /^HTTP\/1\.1 504 [^]*outcome unknown: the write may or may not have been applied\n$/,
  );
  member.release();
  const { address: quick, member: other } = await run(t, { httpTimeoutMs: 20 });
  other.failureMode = 'slow';
  const read = await RawConnection.open(quick);
  read.write(get('/key/a'));
  await waitFor(() => other.delayedCalls === 1);
  pass(20);
  assert.match(await read.until(/timed out\n$/), /^HTTP\/1\.1 504 [^]*\r\n\r\nrequest timed out\n$/);
  assert.deepEqual(observed, ['POST /key 504']);
  // Let the member answer the timed-out request now. The server must drop that late response and keep the connection
  // usable.
  other.release();
  read.write(get('/hello'));
  assert.match(await read.until(/world!/), /HTTP\/1\.1 200 OK/);
});

test('the /cluster/check endpoint is exempt from the request timeout', async (t) => {
  const pass = stopClock(t);
  const { address, member } = await run(t, { httpTimeoutMs: 20, writeTimeoutMs: 20 });
  const finishes: (() => void)[] = [];
  const check = (): Promise<unknown> => new Promise((resolve) => finishes.push(() => resolve({ result: 'equal' })));
  Object.assign(member.cluster, { check });
  const connection = await RawConnection.open(address);
  connection.write('POST /cluster/check HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\n\r\n');
  await waitFor(() => finishes.length === 1);
  pass(600_000);
  finishes[0]?.();
  assert.match(await connection.until(/\r\n\r\n./), /^HTTP\/1\.1 200 /);
});

test('the server stops waiting for a request body when the request times out', async (t) => {
  const pass = stopClock(t);
  const { address, slowPathRequests: ordinary } = await run(t, { httpTimeoutMs: 20 });
  const connection = await RawConnection.open(address);
  connection.write('POST /key HTTP/1.1\r\nHost: x\r\nContent-Length: 10\r\n\r\n{');
  await waitFor(() => ordinary.length === 1);
  pass(20);
  assert.match(await connection.until(/timed out\n$/), /^HTTP\/1\.1 504 /);
  connection.socket.end();
  await connection.ended;
});

test('the concurrency limit applies to key requests, but not to health probes', async (t) => {
  const { address, member } = await run(t, { requestsMax: 1 });
  member.failureMode = 'slow';
  const first = await RawConnection.open(address);
  first.write(post('{"key":"a","value":"b"}'));
  await waitFor(() => member.delayedCalls === 1);
  const second = await RawConnection.open(address);
  second.write(post('{"key":"c","value":"d"}'));
  const refused = await second.until(/under way: QUORATE_HTTP_REQUESTS_MAX allows 1\n$/);
  assert.match(refused, /^HTTP\/1\.1 503 /);
  assert.match(refused, /retry-after: 1\r\n/);
  second.write(get('/livez'));
  await second.until(/ok\n$/);
  member.release();
  await first.until(/201 Created/);
  member.failureMode = 'none';
  second.write(post('{"key":"c","value":"d"}'));
  await second.until(/201 Created/);
});

test('shutdown finishes active requests, sends `Connection: close`, and refuses new connections', async (t) => {
  const { address, member, server } = await run(t);
  member.failureMode = 'slow';
  const idle = await RawConnection.open(address);
  const busy = await RawConnection.open(address);
  busy.write(post('{"key":"a","value":"b"}'));
  await waitFor(() => member.delayedCalls === 1);
  let drained = false;
  const draining = server.drain().then(() => (drained = true));
  await idle.ended;
  await assert.rejects(RawConnection.open(address), { code: 'ECONNREFUSED' });
  assert.equal(drained, false);
  member.release();
  assert.match(await busy.until(/successfully!/), /connection: close\r\n/i);
  await busy.ended;
  await draining;
});

test('shutdown does not wait for incomplete request headers', async (t) => {
  const { server, address } = await run(t);
  const half = await RawConnection.open(address);
  half.write('GET /hel');
  const silent = await RawConnection.open(address);
  const other = await RawConnection.open(address);
  other.write(get('/hello'));
  await other.until(/world!/);
  await server.drain();
  await Promise.all([half.ended, silent.ended, other.ended]);
});

test('a pending request stops counting towards the concurrency limit when its connection is reset', async (t) => {
  const { address, member, observed } = await run(t, { requestsMax: 1 });
  member.failureMode = 'slow';
  const gone = await RawConnection.open(address);
  gone.write(get('/key/a'));
  await waitFor(() => member.lastReads.length === 1);
  gone.socket.resetAndDestroy();
  await waitFor(() => observed.length === 1);
  assert.deepEqual(observed, ['GET /key/a 0']);
  member.failureMode = 'none';
  const next = await RawConnection.open(address);
  next.write(get('/key/a'));
  await next.until(/404/);
});

test('malformed or oversized request headers are rejected', async (t) => {
  const { address } = await run(t);
  const garbage = await RawConnection.open(address);
  garbage.write('hello\r\n\r\n');
  await garbage.until(/^HTTP\/1\.1 400 /);
  const long = await RawConnection.open(address);
  long.write(`GET /hello HTTP/1.1\r\nHost: x\r\nX: ${'x'.repeat(20_000)}\r\n\r\n`);
  await long.until(/^HTTP\/1\.1 431 /);
});

test('an absolute request URL from a proxy is routed by its path', async (t) => {
  const { address } = await run(t);
  const connection = await RawConnection.open(address);
  connection.write('GET http://x/hello HTTP/1.1\r\nHost: x\r\n\r\n');
  await connection.until(/world!/);
});

test('a connection is closed if the client never finishes the body of an already answered request', async (t) => {
  const pass = stopClock(t);
  const { address } = await run(t, { httpTimeoutMs: 30 });
  const connection = await RawConnection.open(address);
  connection.write('GET /hello HTTP/1.1\r\nHost: x\r\nContent-Length: 10\r\n\r\nx');
  await connection.until(/world!/);
  pass(30);
  await connection.ended;
});

test('a request with an unknown path or unsupported method is rejected before its body is sent', async (t) => {
  const { address } = await run(t);
  for (const [line, status] of [
    ['PUT /nothing', 404],
    ['POST /key/a', 405],
    ['POST /version', 405],
  ] as const) {
    const connection = await RawConnection.open(address);
    connection.write(`${line} HTTP/1.1\r\nHost: x\r\nExpect: 100-continue\r\nContent-Length: 10\r\n\r\n`);
    const answer = await connection.until(/\r\n\r\n.*\n$/);
    assert.match(answer, new RegExp(`^HTTP/1\\.1 ${status} [^]*connection: close\\r\\n`), line);
    connection.socket.end();
    await connection.ended;
  }
});

test('the advertised keep-alive timeout is slightly shorter than the actual one', async (t) => {
  const { address } = await run(t, { keepAliveMs: 1000 });
  // Mock timers do not affect socket timeouts. So this test checks the socket's timeout setting and then emits the
  // 'timeout' event itself.
  const { mock } = t.mock.method(Socket.prototype, 'setTimeout');
  // The server has two HTTP parsers, so send one request to each: the fast path answers /key/a, and node:http answers
  // /hello.
  for (const request of [get('/key/a'), get('/hello')]) {
    const connection = await RawConnection.open(address);
    connection.write(request);
    assert.match(await connection.until(/(?:found\n|world!)$/), /keep-alive: timeout=1\r\n/i);
    const socket = mock.calls.at(-1)?.this as Socket;
    assert.ok((socket.timeout ?? 0) > 1500);
    socket.emit('timeout');
    await connection.ended;
  }
});

test('TCP keep-alive is enabled on client connections', async (t) => {
  const setKeepAlive = t.mock.method(Socket.prototype, 'setKeepAlive');
  const { address } = await run(t);
  const connection = await RawConnection.open(address);
  connection.write(get('/hello'));
  await connection.until(/world!/);
  assert.deepEqual(setKeepAlive.mock.calls[0]?.arguments, [true, 30_000]);
});

test('all listen addresses share one connection limit, with extra capacity for health probes', async (t) => {
  const { address, server } = await run(t, { connectionsMax: 2 });
  const further = formatAddress(await server.listen('localhost:0'));
  const probes = formatAddress(await server.listen('localhost:0', (path) => path === '/livez'));
  const open = [await RawConnection.open(address), await RawConnection.open(further)];
  for (const connection of open) {
    connection.write(get('/hello'));
    await connection.until(/world!/);
  }
  await (await RawConnection.open(further)).ended;
  const probe = await RawConnection.open(probes);
  probe.write(get('/livez'));
  await probe.until(/ok\n$/);
});
