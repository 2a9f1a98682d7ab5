/** Tests the heap quota under --max-old-space-size, beside the large young generation of Node.js 24. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { quotaOptions } from '../../src/member/arguments/memory-quota.js';

const MiB = 1024 * 1024;

function quotaMiB(oldMiB: number): number {
  const memory = { totalBytes: 1024 * MiB, heapBytes: (oldMiB + 192) * MiB, oldBytes: oldMiB * MiB };
  return Number(quotaOptions(0, memory).heapQuotaBytes) / MiB;
}

test('keys may take 75 % of the old space beyond 16 MiB', () => {
  assert.deepEqual([40, 52, 64, 128].map(quotaMiB), [18, 27, 36, 84]);
});
