import assert from 'node:assert/strict';
import { Readable } from 'node:stream';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { coalesceChunks } from '../../src/http/input-throttle.js';

test('coalesceChunks() merges small chunks while a stream is paused, without losing data', async () => {
  const stream = new Readable({ highWaterMark: 100, read: () => {} });
  coalesceChunks(stream);
  const pieces: Buffer[] = [];
  stream.on('data', (piece: Buffer) => pieces.push(piece)).pause();
  const sent = Buffer.from(Array.from({ length: 250 }, (_, at) => at));
  for (const byte of sent) {
    assert.equal(stream.push(Buffer.of(byte)), byte < 99);
    await nextTurn();
  }
  stream.resume();
  await nextTurn();
  assert.deepEqual([pieces.length, Buffer.concat(pieces)], [4, sent]);
  stream.pause();
  for (const piece of [Buffer.of(1), Buffer.of(2), null]) stream.push(piece);
  assert.deepEqual(Buffer.concat(await stream.toArray()), Buffer.of(1, 2));
});
