/** Tests how the playground feeds the linearizability checker: what it reports, and that its memory is bounded. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { KEY_OPERATIONS_MAX, LinearizabilityMonitor } from '../../src/playground/linearizability-monitor.js';

const NO_ORDER = 'No order of the operations explains what the clients have seen.';

/** Makes a judge whose clock advances by 10 ms at each reading. */
function setUp() {
  let [nowMs, keys] = [0, 0];
  const [done, reported]: [string[], string[]] = [[], []];
  const judge = new LinearizabilityMonitor({
    nowMs: () => (nowMs += 10),
    nextKey: () => `key${(keys += 1)}`,
    onDone: (key) => done.push(key),
    onFirstViolation: (evidence) => reported.push(evidence),
  });
  const write = (value: number, outcome: 'ok' | 'rejected' | 'unknown' = 'ok'): void =>
    judge.end(judge.begin('node1', String(value)), outcome);
  const read = (found: number | null, via = 'node2'): void =>
    judge.end(judge.begin(via, null), 'ok', found === null ? null : String(found));
  const verdict = (): LinearizabilityMonitor['verdict'] => {
    judge.check();
    return judge.verdict;
  };
  return { judge, write, read, verdict, done, reported };
}

test('a stale read is reported as a violation with evidence, and checking continues afterwards', () => {
  const { judge, write, read, verdict, reported } = setUp();
  write(1);
  write(2);
  read(1);
  const first = 'A read from node2 returned 1, although the write of 2 had been acknowledged 10 ms earlier.';
  assert.deepEqual(verdict(), { kind: 'violation', operations: 3, violations: 1, evidence: first });
  read(2, 'node3');
  assert.equal(verdict().violations, 1);
  read(null);
  const second = 'A read from node2 found no value, although the write of 2 had been acknowledged 50 ms earlier.';
  assert.deepEqual(verdict(), { kind: 'violation', operations: 5, violations: 2, evidence: second });
  assert.deepEqual(reported, [first]);

  const pending = judge.begin('node2', null);
  judge.restart();
  judge.end(pending, 'ok', '1');
  read(2);
  assert.deepEqual(verdict(), { kind: 'linearizable', operations: 3, violations: 0 });
});

test('reads that disagree on the order of concurrent writes violate linearizability', () => {
  const { judge, read, verdict } = setUp();
  for (const value of ['1', '2']) judge.begin('node1', value);
  for (const found of [2, 1, 2]) read(found);
  assert.equal(verdict().evidence, NO_ORDER);
});

test('the evidence names the stale read, and never a read that only contradicts it', () => {
  const { judge, write, read, verdict } = setUp();
  write(525);
  write(526);
  read(525, 'node3');
  read(526);
  assert.match(verdict().evidence ?? '', /^A read from node3 returned 525, although the write of 526 had been ack/);
  assert.equal(verdict().violations, 1);

  // Here the lower number may have come last, so neither read is proven to be stale.
  judge.restart();
  const slow = judge.begin('node1', '527');
  write(528);
  judge.end(slow, 'ok');
  for (const found of [527, 528]) read(found);
  assert.equal(verdict().evidence, NO_ORDER);
});

test('reading the value of a write that definitely failed is a linearizability violation', () => {
  const { write, read, verdict } = setUp();
  write(1, 'unknown');
  write(2);
  read(2);
  assert.equal(verdict().kind, 'linearizable');
  read(1);
  assert.equal(verdict().kind, 'linearizable');
  write(3, 'rejected');
  read(3);
  assert.equal(verdict().evidence, NO_ORDER);
});

test("the checker discards an old key's history once all operations on that key have finished", () => {
  const { judge, write, verdict, done } = setUp();
  const slow = judge.begin('node3', null);
  for (let value = 1; value < 3 * KEY_OPERATIONS_MAX; value += 1) write(value);
  assert.deepEqual(verdict(), { kind: 'linearizable', operations: 3 * KEY_OPERATIONS_MAX - 1, violations: 0 });
  assert.deepEqual(done, ['key2']);
  judge.end(slow, 'ok', 'never written');
  assert.equal(verdict().kind, 'violation');
  assert.deepEqual(done, ['key2', 'key1']);
});

test('the checker detects a write that was lost during a long outage', () => {
  const { write, read, verdict } = setUp();
  write(1);
  for (let value = 2; value < 3 * KEY_OPERATIONS_MAX; value += 1) write(value, 'rejected');
  read(null);
  assert.equal(verdict().kind, 'violation');
});
