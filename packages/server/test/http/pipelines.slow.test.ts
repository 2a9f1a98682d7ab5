/** Tests how a connection with pipelined requests ends, and that one client's input does not hold up the others. */
import assert from 'node:assert/strict';
import { connect } from 'node:net';
import { test } from 'node:test';
import { run } from '@quorate/testkit/servers/http-servers';
import { RawConnection, waitFor } from '@quorate/testkit/servers/sockets';
import { Budget } from '../../src/budget/budget.js';
import { PIPELINED_MAX, Pipelines } from '../../src/http/pipelines.js';

const post = (key: string): string =>
  `POST /key HTTP/1.1\r\nHost: x\r\nContent-Length: 23\r\n\r\n{"key":"${key}","value":"b"}`;
const get = (more = ''): string => `GET /hello HTTP/1.1\r\nHost: x\r\n${more}\r\n`;
const statusesOf = (text: string): readonly string[] => text.match(/(?<=HTTP\/1\.1 )\d+/g) ?? [];
const TOO_MANY = get().repeat(PIPELINED_MAX + 1);

test('the server does not crash if a client pipelines an Upgrade request and then resets the connection', async (t) => {
  const { address, member, observed } = await run(t);
  member.failureMode = 'slow';
  const connection = await RawConnection.open(address);
  connection.write(post('a') + TOO_MANY + get('Connection: upgrade\r\nUpgrade: h2c\r\n'));
  await waitFor(() => member.delayedCalls === 1);
  connection.socket.resetAndDestroy();
  await waitFor(() => observed.length === 1);
  member.release();
  assert.equal((await fetch(`http://${address}/hello`)).status, 200);
});

test('a client that exceeds the pipelining limit receives all earlier responses and then a 503', async (t) => {
  const { address, member } = await run(t);
  member.failureMode = 'slow';
  const { hostname, port } = new URL(`http://${address}`);
  const socket = connect({ port: Number(port), host: hostname, allowHalfOpen: true });
  t.after(() => socket.destroy());
  const body = Buffer.alloc(16 * 1024 * 1024);
  socket.write(`${post('a')}${TOO_MANY}PUT /key/c HTTP/1.1\r\nHost: x\r\nContent-Length: ${body.length}\r\n\r\n`);
  await waitFor(() => member.delayedCalls === 1);
  member.release();
  assert.ifError(await new Promise((resolve) => socket.on('error', resolve).write(body, resolve)));
  const statuses = statusesOf((await socket.toArray()).join(''));
  assert.deepEqual([statuses.length, statuses.at(-1)], [PIPELINED_MAX + 2, '503']);
});

test('pipelined requests that exceed the budget close the connection, and only the first is executed', async (t) => {
  const budget = new Budget({ requestsMax: 100, connectionsMax: 100, receiveTimeoutMs: 30_000, bytesMax: 100_000 });
  const { address, member } = await run(t, { budget });
  member.failureMode = 'slow';
  const connection = await RawConnection.open(address);
  connection.write(post('a') + post('b').repeat(PIPELINED_MAX - 1));
  await waitFor(() => connection.socket.destroyed && member.delayedCalls === 1);
  member.release();
  await waitFor(() => member.entries.size > 0 && budget.memory.used === 0);
  assert.deepEqual([connection.received, [...member.entries.keys()], member.delayedCalls], ['', ['a'], 0]);
});

test('a pipelined write is not executed if an earlier response closes the connection', async (t) => {
  const { address, member, slowPathRequests: ordinary } = await run(t);
  const connection = await RawConnection.open(address);
  connection.write(`PUT /key/a HTTP/1.1\r\nHost: x\r\nContent-Length: 2049\r\n\r\n${'x'.repeat(2049)}${post('b')}`);
  await connection.ended;
  assert.deepEqual([statusesOf(connection.received), ordinary, member.entries.size], [['413'], ['PUT /key/a'], 0]);
});

for (const [status, request] of [
  ['400', 'GET / HTTP/1.1\r\n\r\n'],
  ['417', get('Expect: more\r\n')],
] as const) {
  test(`requests answered with status ${status} count towards the pipelining limit`, async (t) => {
    const { address, member } = await run(t);
    member.failureMode = 'slow';
    const entered = t.mock.method(Pipelines.prototype, 'enter');
    const connection = await RawConnection.open(address);
    connection.write(post('a') + request.repeat(2 * PIPELINED_MAX));
    await waitFor(() => member.delayedCalls === 1);
    assert.equal(entered.mock.callCount(), PIPELINED_MAX + 2);
    member.release();
    await connection.ended;
    assert.deepEqual(statusesOf(connection.received), ['201', status]);
  });
}

test('clients that send request bodies in tiny chunks do not block other clients', async (t) => {
  const { address, observed } = await run(t, { bodyBytesMax: 4096 });
  // Each reading of this clock uses up a turn.
  let nowMs = performance.now();
  t.mock.method(performance, 'now', () => (nowMs += 10));
  const floods = await Promise.all(Array.from({ length: 20 }, () => RawConnection.open(address)));
  const probe = await RawConnection.open(address);
  for (const connection of [...floods, probe]) {
    connection.write(get() + get());
    await connection.until(/world![^]*world!/);
  }
  observed.length = 0;
  const chunks = '{"value":"b"}'.padEnd(1000).replace(/./g, '1\r\n$&\r\n');
  for (const [at, { socket }] of floods.entries()) {
    socket.end(`PUT /key/${at} HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n${chunks}0\r\n\r\n`);
  }
  probe.write(get());
  await Promise.all(floods.map(({ ended }) => ended));
  assert.ok(observed.indexOf('GET /hello 200') < floods.length / 2, observed.join());
  for (const { received } of floods) assert.equal(statusesOf(received).at(-1), '201');
});
