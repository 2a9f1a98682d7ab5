/**
 * Tests readDirectly(), which bypasses a socket's stream buffer. The order of the data, backpressure and the end of the
 * stream must be unaffected.
 */
import assert from 'node:assert/strict';
import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { readDirectly } from '../../src/tcp/direct-reads.js';

async function socketPair() {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const sender = connect((server.address() as AddressInfo).port, '127.0.0.1');
  const [receiver] = (await once(server, 'connection')) as [Socket];
  server.close();
  readDirectly(receiver);
  return { sender, receiver };
}

test('all bytes arrive in order before the stream ends, even if the receiver pauses occasionally', async () => {
  const { sender, receiver } = await socketPair();
  const bytes = randomBytes(8 * 1024 * 1024);
  const received = createHash('sha256');
  let chunks = 0;
  receiver.on('data', (chunk: Buffer) => {
    assert.equal(receiver.isPaused(), false);
    received.update(chunk);
    chunks += 1;
    if (chunks % 5 !== 0) return;
    receiver.pause();
    setTimeout(() => receiver.resume(), 1);
  });
  sender.end(bytes);
  await once(receiver, 'end');
  assert.equal(received.digest('hex'), createHash('sha256').update(bytes).digest('hex'));
});

test('a paused socket stops reading', async () => {
  const { sender, receiver } = await socketPair();
  receiver.on('data', () => receiver.pause());
  sender.on('error', () => {});
  sender.write(Buffer.alloc(32 * 1024 * 1024));
  while (receiver.bytesRead === 0) await nextTurn();
  for (let turns = 0; turns < 200; turns += 1) await nextTurn();
  assert.ok(receiver.bytesRead < 1024 * 1024, `${receiver.bytesRead} bytes were read`);
  sender.destroy();
  receiver.destroy();
});

test('sockets share one read buffer without overwriting unconsumed chunks', async () => {
  const [waiting, flowing] = [await socketPair(), await socketPair()];
  waiting.sender.end('first');
  while (waiting.receiver.readableLength === 0) await nextTurn();
  const memories = new Set<ArrayBufferLike>();
  flowing.receiver.on('data', (chunk: Buffer) => memories.add(chunk.buffer));
  for (const text of ['second', 'third']) {
    flowing.sender.write(text);
    await once(flowing.receiver, 'data');
  }
  flowing.sender.end();
  assert.equal(memories.size, 1, 'this release of Node.js has other internals, so reads are slower');
  assert.equal(Buffer.concat(await waiting.receiver.toArray()).toString(), 'first');
});

test("data that arrives on a paused socket is buffered through the socket's push() method", async (t) => {
  const { sender, receiver } = await socketPair();
  const push = t.mock.method(receiver, 'push');
  readDirectly(receiver);
  sender.end('waits');
  await once(receiver, 'readable');
  assert.equal(String(push.mock.calls[0]?.arguments[0]), 'waits');
  receiver.destroy();
});
