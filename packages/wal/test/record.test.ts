import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decodeRecords } from '../src/format/record.js';

test('a record of an unknown kind is refused, although it has the size of a known one', () => {
  const accepted = new Set<number>();
  const visitor = { hardState() {}, entry() {}, reset() {} };

  // These are the sizes of a reset, an empty entry and a hard state.
  for (const bytes of [17, 21, 25]) {
    for (let kind = 0; kind < 256; kind += 1) {
      const payload = new Uint8Array(bytes);
      payload[0] = kind;
      if (decodeRecords(payload, bytes, visitor)) accepted.add(kind);
    }
  }

  assert.deepEqual(
    [...accepted].toSorted((a, b) => a - b),
    [1, 2, 3, 4],
  );
});
