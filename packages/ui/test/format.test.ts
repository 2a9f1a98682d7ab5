/** Tests the formats of sizes and times, mostly where the unit changes. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { formatCount, formatDuration, formatRelative, formatSize, formatTime } from '../src/common/format.js';

function all(texts: readonly string[]): string {
  return texts.join(' | ').replaceAll('\u00a0', ' ');
}

test('sizes are formatted in binary units, and counts are pluralized', () => {
  assert.equal(all([0, 1023, 1536, 2 ** 20 - 1, 2 ** 31].map(formatSize)), '0 B | 1,023 B | 1.5 KiB | 1 MiB | 2 GiB');
  assert.equal(all([formatCount(1, 'key'), formatCount(1200, 'key')]), '1 key | 1,200 keys');
});

test('durations are formatted in the largest suitable unit', () => {
  const spans = [0, 0.01, 0.42, 999.7, 2500, 59_999, 60_000, 3 * 3_600_000, 72 * 3_600_000];
  assert.equal(all(spans.map(formatDuration)), '0 ms | <0.1 ms | 0.4 ms | 1 s | 2.5 s | 59 s | 1 min | 3 h | 3 days');
});

test('timestamps are formatted as relative times or in UTC, and invalid timestamps are labelled', () => {
  assert.equal(all([-90_000, 0, 5000].map((at) => formatRelative(at, 0))), '1 min ago | now | in 5 s');
  assert.equal(formatTime(Date.UTC(2026, 0, 31, 12, 3), 'utc'), '2026-01-31 12:03:00 UTC');
  assert.equal(formatTime(1e20), 'an invalid time');
});

test('a future time has a second unit, so that it is not rounded down by half', () => {
  const minutes = [1.5, 60, 119, 47 * 60 + 5, 71 * 60];
  const expected = 'in 1 min 30 s | in 1 h | in 1 h 59 min | in 47 h 5 min | in 2 days 23 h';
  assert.equal(all(minutes.map((one) => formatRelative(one * 60_000, 0))), expected);
});
