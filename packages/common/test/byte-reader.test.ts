import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ByteReader, type FormatErrors } from '../src/byte-reader.js';

const ERRORS: FormatErrors = {
  malformed: (problem, position) => new Error(`${problem} at ${position}`),
  truncated: (missingBytes) => new Error(`${missingBytes} missing`),
};

const readerOf = (...bytes: number[]): ByteReader => new ByteReader(ERRORS, Uint8Array.from(bytes));

test('a reader reads the fields of its byte range in order', () => {
  const reader = new ByteReader(ERRORS, Uint8Array.of(9, 1, 0xac, 2, 4, 3, 2, 1, 2, 7, 8, 5, 9), 1, 12);
  assert.deepEqual([reader.boolean(), reader.varint(), reader.u32()], [true, 300, 0x01020304]);
  assert.deepEqual([[...reader.bytes()], [...reader.rest()]], [[7, 8], [5]]);
  reader.finish();
  assert.throws(() => reader.byte(), { message: '1 missing' });
});

test('a reader distinguishes truncated input from malformed input', () => {
  assert.throws(() => readerOf(5, 1).bytes(), { message: '4 missing' });
  assert.throws(() => readerOf(0x80).varint(), { message: '1 missing' });
  assert.throws(() => readerOf(0x80, 0).varint(), { message: /^varint is not minimally encoded.* at 0$/ });
  assert.throws(() => readerOf(2).boolean(), { message: '2 is not a boolean at 1' });
  assert.throws(() => readerOf(2, 0, 0, 0).count(2, 'pairs'), {
    message: '2 pairs cannot fit in the remaining 3 bytes at 1',
  });
  assert.throws(() => readerOf(0, 0, 0, 0, 0, 0, 0x20, 0).uint53(), { message: /^integer exceeds 53 bits/ });
  assert.throws(() => readerOf(1).finish(), { message: 'found 1 unexpected trailing bytes at 0' });
});
