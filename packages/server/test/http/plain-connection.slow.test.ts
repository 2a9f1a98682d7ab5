/**
 * Tests the fast path, which answers simple key requests without node:http. Its responses must match those of
 * node:http, which handles all other requests.
 */
import assert from 'node:assert/strict';
import { describe, it, mock } from 'node:test';
import type { FakeMember } from '@quorate/testkit/servers/fake-member';
import { run } from '@quorate/testkit/servers/http-servers';
import { RawConnection, waitFor } from '@quorate/testkit/servers/sockets';
import { type Asked, create, head, text } from './plain-connection-setup.js';

const get = (key: string): Asked => ({ method: 'GET', path: `/key/${key}` });
/** Whether the last response's body has fully arrived. */
function isWhole(received: string): boolean {
  const end = received.indexOf('\r\n\r\n');
  const length = /content-length: (\d+)/i.exec(received)?.[1];
  return end !== -1 && received.length === end + 4 + Number(length);
}

async function answerTo(connection: RawConnection, bytes: string): Promise<string> {
  connection.received = '';
  connection.write(bytes);
  await waitFor(() => isWhole(connection.received));
  return connection.received.replace(/Date: [^\r]+/, 'Date: then');
}

/** Opens a connection and requests more data than the socket buffers can hold, without reading any of it. */
async function askedWithoutReading(address: string, member: FakeMember): Promise<RawConnection> {
  const value = Buffer.alloc(8 * 1024 * 1024, 'v');
  const big = { key: Buffer.from('big'), value, createRevision: 1, modRevision: 1, version: 1, lease: 0n };
  member.entries.set('big', big);
  // A large value is read again from the executor's store, which the fake member keeps apart. It has the value once
  // after each read.
  const found: unknown[] = [];
  const read = member.kv.get.bind(member.kv);
  mock.method(member.kv, 'get', (...given: Parameters<typeof read>) => {
    if (String(given[0]) === 'big') found.push(big);
    return read(...given);
  });
  mock.method(member.executor, 'store', () => ({ get: (key: string) => (key === 'big' ? found.pop() : undefined) }));
  const connection = await RawConnection.open(address);
  connection.socket.pause();
  connection.write(text(get('big')));
  await waitFor(() => member.lastReads.length === 1);
  return connection;
}

const CALLS: readonly Asked[] = [
  create('a', 'b'),
  create('a', 'b'),
  create('', 'b'),
  create('k'.repeat(101), 'b'),
  create('b', 'v'.repeat(201)),
  create('ключ', '值'),
  { method: 'POST', path: '/key', body: 'no JSON' },
  { method: 'POST', path: '/key', body: '' },
  { method: 'POST', path: '/key' },
  get('a'),
  get('nobody'),
  get('%D0%BA%D0%BB%D1%8E%D1%87'),
  get('%zz'),
  get('a?consistency=serializable'),
  get('a?consistency=sometimes'),
  get(''),
  get('a/b'),
  { method: 'GET', path: '/key' },
  { method: 'GET', path: '/keys' },
  { method: 'PUT', path: '/key/p', body: '{"value":"1"}' },
  { method: 'PUT', path: '/key/p', body: '{"value":"2"}' },
  { method: 'PUT', path: '/key', body: '{"value":"2"}' },
  { method: 'POST', path: '/key/p', body: '{}' },
  { method: 'DELETE', path: '/key/p' },
  { method: 'DELETE', path: '/key/p' },
  { ...create('t', 'u'), trouble: 'no-leader' },
  { ...create('t', 'u'), trouble: 'outcome-unknown' },
  { ...create('t', 'u'), trouble: 'busy' },
  { ...create('t', 'u'), trouble: 'fault' },
  { ...get('a'), trouble: 'no-leader' },
];

describe('HTTP fast path', () => {
  it('responses on keep-alive connections are identical to those from node:http', async (t) => {
    const plain = await run(t);
    const ordinary = await run(t);
    const one = await RawConnection.open(plain.address);
    const other = await RawConnection.open(ordinary.address);
    for (const asked of CALLS) {
      plain.member.failureMode = asked.trouble ?? 'none';
      ordinary.member.failureMode = asked.trouble ?? 'none';
      const mine = await answerTo(one, text(asked));
      const theirs = await answerTo(other, text(asked, 'X-Unknown: 1\r\n'));
      assert.equal(mine, theirs, `${asked.method} ${asked.path} ${asked.body ?? ''}`);
    }
    assert.deepEqual([plain.slowPathRequests.length, ordinary.slowPathRequests.length], [0, CALLS.length]);
    assert.deepEqual(plain.observed, ordinary.observed);
  });

  it('requests stay in order when a connection falls back to node:http', async (t) => {
    const { address, slowPathRequests: ordinary } = await run(t);
    const connection = await RawConnection.open(address);
    assert.match(await answerTo(connection, text(create('a', 'b'))), / 201 /);
    assert.match(await answerTo(connection, text(get('a'))), /\{ "a" : "b" \}$/);
    assert.deepEqual(ordinary, []);
    const body = '{"key":"c","value":"d"}';
    const chunked = `POST /key HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n${body.length.toString(16)}\r\n${body}\r\n0\r\n\r\n`;
    assert.match(await answerTo(connection, chunked), / 201 /);
    assert.match(await answerTo(connection, text(get('c'))), /\{ "c" : "d" \}$/);
    assert.deepEqual(ordinary, ['POST /key', 'GET /key/c']);
  });

  it('a request that arrives in several chunks is handed over to node:http', async (t) => {
    const { address, member, slowPathRequests: ordinary } = await run(t);
    const whole = text(create('a', 'b'));
    for (const cut of [3, 10, head(create('a', 'b')).length, whole.length - 1]) {
      member.entries.clear();
      const connection = await RawConnection.open(address);
      connection.socket.setNoDelay(true);
      connection.write(whole.slice(0, cut));
      // Make a round trip on another connection. By the time that finishes, the server has read the first part of the
      // split request.
      await answerTo(await RawConnection.open(address), text(get('a')));
      assert.match(await answerTo(connection, whole.slice(cut)), / 201 /, `cut at ${cut}`);
    }
    assert.equal(ordinary.length, 4);
  });

  it('a request is queued while the previous request is in progress', async (t) => {
    const { address, member } = await run(t);
    const connection = await RawConnection.open(address);
    member.failureMode = 'slow';
    connection.write(text(create('a', 'b')));
    await waitFor(() => member.delayedCalls === 1);
    connection.write(text({ method: 'DELETE', path: '/key/a' }));
    connection.socket.end(text(get('a?consistency=serializable')));
    await answerTo(await RawConnection.open(address), text(get('a?consistency=serializable')));
    assert.deepEqual([member.delayedCalls, member.lastReads.length], [1, 1]);
    member.release();
    await waitFor(() => member.delayedCalls === 1 && member.entries.size === 1);
    member.release();
    await connection.ended;
    const statuses = connection.received.match(/HTTP\/1\.1 \d+/g);
    assert.deepEqual(statuses, ['HTTP/1.1 201', 'HTTP/1.1 200', 'HTTP/1.1 404']);
  });

  it('the server stops reading requests from a client that is not reading responses', async (t) => {
    const { address, member, slowPathRequests: ordinary } = await run(t);
    const connection = await askedWithoutReading(address, member);
    connection.write(text(get('big')));
    await answerTo(await RawConnection.open(address), text(get('nobody')));
    assert.equal(member.lastReads.length, 2);
    connection.socket.resume();
    await waitFor(() => (connection.received.match(/HTTP\/1\.1 200 OK/g) ?? []).length === 2);
    assert.deepEqual(ordinary, []);
  });

  it('a partly sent response is completed when the server shuts down', async (t) => {
    const { address, member, server } = await run(t);
    const connection = await askedWithoutReading(address, member);
    const drained = server.drain();
    connection.socket.resume();
    await connection.ended;
    assert.ok(isWhole(connection.received));
    await drained;
  });

  it('the idle timeout does not close a connection that is waiting for a response', async (t) => {
    const { address, member } = await run(t, { keepAliveMs: 40 });
    member.failureMode = 'slow';
    const busy = await RawConnection.open(address);
    busy.write(text(create('a', 'b')));
    await waitFor(() => member.delayedCalls === 1);
    const idle = await RawConnection.open(address);
    assert.match(await answerTo(idle, text(get('a?consistency=serializable'))), / 404 /);
    await idle.ended;
    assert.equal(busy.received, '');
    member.release();
    await busy.until(/successfully!/);
    await busy.ended;
  });

  it('connections are closed when the server shuts down', async (t) => {
    const { address, server } = await run(t);
    const connection = await RawConnection.open(address);
    await answerTo(connection, text(get('a')));
    await server.drain();
    await connection.ended;
  });

  it('during shutdown, a connection is closed once its current request completes', async (t) => {
    const { address, server } = await run(t);
    const connection = await RawConnection.open(address);
    await answerTo(connection, text(get('a')));
    const drained = server.drain(60_000);
    assert.match(await answerTo(connection, text(get('a'))), /connection: close\r\n/);
    await connection.ended;
    await drained;
  });
});
