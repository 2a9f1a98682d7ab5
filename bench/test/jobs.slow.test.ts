/** Tests the warm-up and the report of the comparison with Redis. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sectionWithRows } from '../etcd/report.js';
import { steadyRate } from '../jobs/rows.js';

test('steadyRate() ends the warm-up once throughput is stable, or after at most eight runs', async () => {
  assert.equal(await steadyRate((turn) => Promise.resolve([10, 20, 30, 31, 29, 99][turn] ?? 0)), 29);
  assert.equal(await steadyRate((turn) => Promise.resolve(2 ** turn)), 256);
});

test('sectionWithRows() replaces only the given table rows, and rejects an unknown row', () => {
  const page = '| a | 0 |\n<!-- measured: jobs -->\n\n| a b | 1 |\n| a | 2 |\n\n<!-- /measured -->';
  assert.equal(sectionWithRows(page, 'jobs', '| a | 3 |'), '| a b | 1 |\n| a | 3 |');
  assert.throws(() => sectionWithRows(page, 'jobs', '| c | 3 |'), /has no row/);
});
