/** Tests the tables that the comparison with etcd writes into the pages. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { type Results, sections, withSections } from '../etcd/report.js';
import { type Figures, rowsOf } from '../etcd/throughput.js';

function rate(perSecond: number): Figures {
  return { perSecond, calls: 1, p50Ms: 1, p99Ms: 2, cpuMicros: 3, mainThreadMicros: 120_000 / perSecond };
}

function losses(client: string, failed: number, ...waitsMs: number[]) {
  return waitsMs.map((longestMs) => ({ client, longestMs, failed }));
}

const GO = 'Go, deadline of 0.5 s';
const RESULTS: Results = {
  setup: 'a machine',
  throughput: {
    'put of random keys, 64 in flight': [
      { etcd: rate(1_000), quorate: rate(4_000) },
      { etcd: rate(2_000), quorate: rate(4_000) },
      { etcd: rate(4_000), quorate: rate(12_000) },
    ],
    'put of random keys, 1,008 in flight': [8_000, 8_000, 24_000].map((perSecond) => ({
      etcd: rate(4_000),
      quorate: rate(perSecond),
    })),
  },
  failover: {
    'leader killed': {
      etcd: losses(GO, 2, 900, 700, 800),
      quorate: [...losses(GO, 1, 50, 60, 55), ...losses('`connect()`', 0, 10, 20, 30)],
    },
  },
  listedKeys: 1_000,
};
const TEXTS = sections(RESULTS, rowsOf(undefined));

function pageWith(text: string): string {
  return `a\n<!-- measured: setup -->\n\n${text}\n\n<!-- /measured -->\nb`;
}

function assertLine(section: string, line: string): void {
  assert.ok(TEXTS[section]?.split('\n').includes(line), `${line} is not in\n${TEXTS[section]}`);
}

test('the README and the benchmarks page show the same ratio of throughput', () => {
  const rates = '2,000 (1,000-4,000) | 4,000 (4,000-12,000)';
  assertLine('summary', '| puts a second, 64 at once | higher | 3.0 (2.0-4.0) |');
  assertLine('throughput', `| put of random keys, 64 in flight | ${rates} | 3.0 (2.0-4.0) | 3 |`);
});

test('the ceiling is the rate at which the median CPU time of a saturated member fills one thread', () => {
  assertLine('ceiling', '| put of random keys, 1,008 in flight | 15 (5-15) | 67,000 |');
  assertLine('summary', '| puts a second, 1,008 at once | higher | 2.0 (2.0-6.0) |');
});

test('the README compares failover times that were measured with the same client', () => {
  assertLine('summary', '| pause of writes when the leader is killed | lower | 0.07 |');
  assertLine('failover', `| leader killed | ${GO} | 800 (700-900) | 55 (50-60) | 2 (2-2) | 1 (1-1) |`);
  assertLine('failover', '| leader killed | `connect()` |  | 20 (10-30) |  | 0 (0-0) |');
});

test('a measurement that failed is shown as missing', () => {
  assertLine('failover', `| leader frozen | ${GO} |${' not measured |'.repeat(4)}`);
  assertLine('summary', '| latency of a lone put | lower | not measured |');
});

test('updating a page replaces only the text between the marker comments', () => {
  assert.equal(withSections(pageWith('old').repeat(2), { setup: '$1 new' }), pageWith('$1 new').repeat(2));
  assert.throws(() => withSections(pageWith('old'), { list: '' }), /no markers .* for list/);
  assert.throws(() => withSections('a', TEXTS), /no markers/);
});

test('the benchmarks page has a placeholder for every section except the summary', () => {
  const page = readFileSync(new URL('../../../docs/reference/benchmarks.md', import.meta.url), 'utf8');
  const written = withSections(page, TEXTS);
  assert.deepEqual(
    Object.keys(TEXTS).filter((name) => !written.includes(`${TEXTS[name]}\n`)),
    ['summary'],
  );
});
