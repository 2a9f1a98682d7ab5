/** Tests the arithmetic on CRC-32 values against zlib. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { crc32 } from 'node:zlib';
import { CRC_RESIDUE, withoutSeed, withSeed } from '../src/checksums.js';

test('a seed can be added to or removed from a checksum without rereading the data', () => {
  for (const length of [1, 2, 255, 8_000, 2 ** 20 - 1, 2 ** 20]) {
    const bytes = Buffer.alloc(length, 'quorate');
    for (const seed of [0, 1, 0x8000_0000, 0x1234_5678, 0xffff_ffff]) {
      assert.equal(withSeed(crc32(bytes), seed, length), crc32(bytes, seed));
      assert.equal(withoutSeed(crc32(bytes, seed), seed, length), crc32(bytes));
      assert.equal(withSeed(0, seed, 0), seed);
    }
  }
});

test('the checksum of any data followed by its own checksum is a constant', () => {
  const bytes = Buffer.from('some bytes....');
  bytes.writeUInt32LE(crc32(bytes.subarray(0, -4)), bytes.length - 4);
  assert.equal(crc32(bytes), CRC_RESIDUE);
});
