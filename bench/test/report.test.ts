/** Tests the tables that the comparison with etcd writes into the pages. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { type Results, sections, withSections } from '../etcd/report.js';
import { rowsOf, type Throughput } from '../etcd/throughput.js';

function rates(cold: number, warm: number): Throughput {
  const rest = { calls: 1, p50Ms: 1, p99Ms: 2, cpuMicros: 3 };
  return { cold: { ...rest, perSecond: cold }, warm: { ...rest, perSecond: warm } };
}

function losses(rejected: number, ...waitsMs: number[]) {
  return waitsMs.map((longestMs) => ({ longestMs, rejected, doubled: 0 }));
}

const RESULTS: Results = {
  setup: 'a machine',
  throughput: {
    'put, 1 in flight': [{ etcd: rates(900, 1), quorate: rates(500, 1) }],
    'put of random keys, 64 in flight': [
      { etcd: rates(1_000, 1_000), quorate: rates(500, 4_000) },
      { etcd: rates(2_000, 2_000), quorate: rates(1_400, 4_000) },
      { etcd: rates(3_000, 4_000), quorate: rates(1_800, 12_000) },
    ],
  },
  failover: { 'leader, killed': { etcd: losses(2, 900, 700, 800), quorate: losses(0, 50, 60, 55) } },
  listedKeys: 1_000,
};
const TEXTS = sections(RESULTS, rowsOf(undefined));

function pageWith(text: string): string {
  return `a\n<!-- measured: setup -->\n\n${text}\n\n<!-- /measured -->\nb`;
}

function assertLine(section: string, line: string): void {
  assert.ok(TEXTS[section]?.split('\n').includes(line), `${line} is not in\n${TEXTS[section]}`);
}

test('the README and the page give the same medians, and a ratio compares the systems within each round', () => {
  assertLine('summary', '| puts of random keys a second, 64 at once, after warm-up | 2,000 | 4,000 |');
  assertLine('summary', '| puts in the first second after a start, one at a time | 900 | 500 |');
  assertLine(
    'throughput',
    '| put of random keys, 64 in flight | 2,000 | 1,400 | 0.6 (0.5-0.7) | 2,000 | 4,000 | 3.0 (2.0-4.0) | 3 |',
  );
  assertLine('failover', '| leader, killed | 800 (700-900) | 55 (50-60) | 6 | 0 | 0 | 0 |');
});

test('a measurement that failed is shown as missing', () => {
  assertLine('failover', `| leader, frozen |${' not measured |'.repeat(6)}`);
  assertLine('summary', '| a lone put, one a second, ms | not measured | not measured |');
});

test('only the text between the markers is replaced', () => {
  assert.equal(withSections(pageWith('old').repeat(2), { setup: '$1 new' }), pageWith('$1 new').repeat(2));
  assert.throws(() => withSections(pageWith('old'), { list: '' }), /no markers .* for list/);
  assert.throws(() => withSections('a', TEXTS), /no markers/);
});

test('the benchmarks page has a place for every section but the summary', () => {
  const page = readFileSync(new URL('../../../docs/reference/benchmarks.md', import.meta.url), 'utf8');
  const written = withSections(page, TEXTS);
  assert.deepEqual(
    Object.keys(TEXTS).filter((name) => !written.includes(`${TEXTS[name]}\n`)),
    ['summary'],
  );
});
