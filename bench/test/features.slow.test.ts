/** Tests the report of the benchmark of all features. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { growsTooFast, type Result, tableOf, worstFirst } from '../features/report.js';

const MB = 2 ** 20;

function result(row: string, cpuMs: number, more: Partial<Result> = {}): Result {
  const [usual, large] = [
    { cpuMs: 10, bytes: MB },
    { cpuMs, bytes: MB },
  ];
  return { row, through: 'connect', size: 100, outputGrowth: 10, usual, large, peers: {}, ...more };
}

test('a row grows too fast above 15 times the CPU time or the memory, unless its output grows as much', () => {
  assert.equal(growsTooFast(result('a', 150)), false);
  assert.equal(growsTooFast(result('a', 151)), true);
  assert.equal(growsTooFast(result('a', 0, { large: { cpuMs: 100, bytes: 16 * MB } })), true);
  assert.equal(growsTooFast(result('a', 1_000, { outputGrowth: 100 })), false);
});

test('the report begins with excessive growth, and goes on with the largest gap to a peer or to the output', () => {
  const sorted = worstFirst([
    result('linear', 100),
    result('behind Redis', 100, { peers: { Redis: 25, etcd: 200 } }),
    result('reads all for one page', 90, { outputGrowth: 1 }),
    result('quadratic', 200),
  ]);
  assert.deepEqual(
    sorted.map(({ row }) => row),
    ['quadratic', 'reads all for one page', 'behind Redis', 'linear'],
  );

  const lines = tableOf(sorted).split('\n');
  assert.equal(lines[2], '| quadratic | connect | 100 | 10 | 200 | **20.0** | 1.0 | 10 | 1.0 |  |');
  assert.match(lines[4] ?? '', /\| 10\.0 \| 1\.0 \| 10 \| 1\.0 \| Redis: 4\.0, etcd: 0\.5 \|$/);
});
