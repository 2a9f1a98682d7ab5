/** Tests how the server adjusts V8's --heap-growing-percent flag to the size of the heap. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { GROWTH_BYTES, HeapGrowth } from '../../src/runtime/heap-growth.js';

const MEMORY_BYTES = 8 * 1024 ** 3;

function looks(flags: readonly string[], ...usedBytes: readonly number[]): readonly string[] {
  const set: string[] = [];
  let used = 0;
  const growth = new HeapGrowth({ flags, usedBytes: () => used, setFlag: (flag) => set.push(flag) }, MEMORY_BYTES);
  for (used of usedBytes) growth.adjust();
  return set;
}

test("V8's heap growth rate is overridden only while the heap is small", () => {
  assert.deepEqual(looks([], GROWTH_BYTES / 5, GROWTH_BYTES / 2 - 1, GROWTH_BYTES, GROWTH_BYTES + 1, GROWTH_BYTES), [
    '--heap-growing-percent=500',
    '--heap-growing-percent=200',
    '--heap-growing-percent=100',
    '--heap-growing-percent=0',
    '--heap-growing-percent=100',
  ]);
});

test('the heap growth flag is set only when its value changes', () => {
  assert.deepEqual(looks([], GROWTH_BYTES / 2, GROWTH_BYTES / 2.5), ['--heap-growing-percent=200']);
  assert.deepEqual(looks([], 2 * GROWTH_BYTES, 3 * GROWTH_BYTES), []);
});

test('a heap growth flag on the command line overrides the built-in tuning', () => {
  assert.deepEqual(looks(['--heap-growing-percent=50'], 1, GROWTH_BYTES), []);
});

test('the heap grows more slowly in a small container', () => {
  const set: string[] = [];
  const engine = { flags: [], usedBytes: () => 8_000_000, setFlag: (flag: string) => void set.push(flag) };
  new HeapGrowth(engine, 256_000_000).adjust();
  assert.deepEqual(set, ['--heap-growing-percent=300']);
});
