/**
 * Tests that simulations reuse memory safely: old content is never visible, and concurrent simulations share no memory.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Arena } from '../../src/virtual/arena.js';
import { MemoryFile } from '../../src/virtual/memory-file.js';

const BLOCK_BYTES = 1024 * 1024;

test('memory is reused only after it is released', () => {
  const [first, second] = [new Arena(), new Arena()];
  const bytes = first.allocate(100).fill(1);
  const others = second.allocate(100).fill(2);
  assert.notEqual(bytes.buffer, others.buffer);
  first.release();
  const next = new Arena();
  assert.equal(next.allocate(100).buffer, bytes.buffer);
  assert.notEqual(second.allocate(100).buffer, bytes.buffer);
  assert.ok(others.every((byte) => byte === 2));
});

test('allocated arrays do not overlap', () => {
  const arena = new Arena();
  const sizes = [0, 1, 7, 8, 9, 512, BLOCK_BYTES / 4, BLOCK_BYTES / 4 + 1, BLOCK_BYTES / 4, 3 * BLOCK_BYTES, 5];
  const all = sizes.map((size, i) => arena.allocate(size).fill(i));
  for (const [i, bytes] of all.entries()) {
    assert.equal(bytes.length, sizes[i]);
    assert.equal(bytes.byteOffset % 8, 0);
    assert.ok(bytes.every((byte) => byte === i));
  }
});

test('the unwritten parts of a file read as zeros even when its memory is reused', () => {
  const former = new Arena();
  for (let i = 0; i < 8; i += 1) former.allocate(BLOCK_BYTES / 4).fill(0xff);
  former.release();
  const file = new MemoryFile(new Arena().allocate);
  file.resize(4096);
  assert.deepEqual(file.read(0, 4096), new Uint8Array(4096));
  file.write(1000, Uint8Array.of(1, 2, 3));
  const expected = new Uint8Array(4096);
  expected.set([1, 2, 3], 1000);
  assert.deepEqual(file.read(0, 4096), expected);
  file.sync();
  assert.deepEqual(file.read(0, 4096), expected);
  assert.deepEqual(file.read(999, 2), Uint8Array.of(0, 1));
});
