/** Tests the memory that the sorted set of a lease's keys takes. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { BLOCK_KEYS_MAX, SortedKeys } from '../../src/keyspace/sorted-keys.js';

test('deleting keys frees their memory, even if one key remains in each block', () => {
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc') as () => void;
  const names = Array.from({ length: 200_000 }, (_, number) => String(1_000_000 + number));
  const heapBytes = (): number => {
    collect();
    return process.memoryUsage().heapUsed;
  };
  const before = heapBytes();
  const keys = new SortedKeys();
  for (const key of names) keys.add(key);
  for (const [index, key] of names.entries()) if (index % (BLOCK_KEYS_MAX / 2) !== 0) keys.delete(key);
  const bytesPerKey = (heapBytes() - before) / keys.size;
  assert.ok(bytesPerKey < 300, `${bytesPerKey} bytes for each of the keys left from ${names.length}`);
});
