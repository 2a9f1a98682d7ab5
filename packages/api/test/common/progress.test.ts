import assert from 'node:assert/strict';
import { test } from 'node:test';
import { onlyNewProgress } from '@quorate/store/common/progress';

test('a download that keeps restarting reports progress only when it gets further than before', () => {
  const seen: number[] = [];
  const onProgress = onlyNewProgress((bytes) => seen.push(bytes));
  for (const bytes of [1, 9, 1, 5, 1, 5, 1, 5, 1, 6]) onProgress(bytes);
  assert.deepEqual(seen, [1, 9, 1, 5, 1, 5, 6]);
});
