import assert from 'node:assert/strict';
import { test } from 'node:test';
import { onlyNewProgress } from '../../src/common/progress.js';

test('the bytes of three attempts are progress, and then only a new record', () => {
  const seen: number[] = [];
  const onProgress = onlyNewProgress((bytes) => seen.push(bytes));
  for (const bytes of [1, 9, 1, 5, 1, 5, 1, 5, 1, 6]) onProgress(bytes);
  assert.deepEqual(seen, [1, 9, 1, 5, 1, 5, 6]);
});
