/** Tests that a connection's output blocks return to the pool, but never before the socket has written them. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { test } from 'node:test';
import { Output, OutputPool } from '../src/http2/output.js';

/** A pool that overwrites each buffer given back to it. This imitates another connection reusing the buffer. */
class SpoilingPool extends OutputPool {
  lent = 0;

  override take(bytes: number): Buffer {
    this.lent += 1;
    return super.take(bytes);
  }

  override give(block: Buffer): void {
    this.lent -= 1;
    super.give(block.fill(0xee));
  }
}

test('reusing output buffers does not corrupt the data sent to a slow reader', async (t) => {
  const server = createServer({ pauseOnConnect: true }).listen(0, '127.0.0.1');
  t.after(() => server.close());
  await once(server, 'listening');
  const socket = connect((server.address() as AddressInfo).port, '127.0.0.1');
  const [[reader]] = (await Promise.all([once(server, 'connection'), once(socket, 'connect')])) as [[Socket], unknown];
  const pool = new SpoilingPool();
  const output = new Output(socket, { pool, scheduleFlush: () => {} }, 65_536);
  const sent = createHash('sha256');
  let frames = 0;
  const writeBlocks = (): void => {
    for (let n = 0; n < 7; n++) {
      const block = output.reserve(16_000);
      const frame = block.subarray(output.offset, output.offset + 16_000).fill(frames++ % 200);
      sent.update(frame);
      output.offset += frame.length;
    }
    output.flush();
  };
  while (socket.writableLength === 0) {
    assert.equal(pool.lent, 0, 'a write that ends at once returns its blocks at once');
    writeBlocks();
  }
  for (let n = 0; n < 5; n++) writeBlocks();
  const finished = once(socket.end(), 'finish');
  const received = createHash('sha256');
  for await (const chunk of reader) received.update(chunk as Buffer);
  await finished;
  assert.equal(received.digest('hex'), sent.digest('hex'));
  assert.equal(pool.lent, 0);
});
