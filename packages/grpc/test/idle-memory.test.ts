/** A connection must not keep a buffer from Node's pool, because that buffer keeps the pool's whole slab alive. */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { FrameType } from '../src/common/protocol.js';
import { HpackDecoder } from '../src/hpack/decoder.js';
import { FrameReader } from '../src/http2/frame-reader.js';
import { PartialHeaderBlock } from '../src/http2/partial-header-block.js';
import { frame } from './support/raw-client.js';

/**
 * True if `work` takes memory from the pool. Two pooled buffers are neighbours unless something was allocated between
 * them.
 */
function usesPool(work: () => void): boolean {
  let before = Buffer.allocUnsafe(8);
  while (before.byteOffset > 64) before = Buffer.allocUnsafe(8);
  work();
  return Buffer.allocUnsafe(8).byteOffset !== before.byteOffset + 8;
}

it('HPACK decoders, partial frames and partial header blocks do not use the Buffer pool', () => {
  const half = frame(FrameType.data, 0, 1, Buffer.alloc(200)).subarray(0, 100);
  assert.ok(usesPool(() => Buffer.from(half)));
  assert.ok(!usesPool(() => new HpackDecoder(8192)));
  assert.ok(!usesPool(() => new FrameReader({ frame: () => {} }, 16_384).push(half)));
  assert.ok(!usesPool(() => new PartialHeaderBlock(1, 0, 8192).append(half, 0, 100)));
});
