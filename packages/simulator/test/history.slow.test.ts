/** Compares the linearizability checker with a brute-force search. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { checkKey, type Operation } from '../src/index.js';
import { operation } from './support.js';

/**
 * Checks linearizability by trying every order. If an operation's outcome is unknown, the search tries both including
 * and omitting it. Only practical for short histories.
 */
function isLinearizableNaively(history: readonly Operation[], value: string | null = null): boolean {
  const pending = history.filter(({ outcome }) => outcome !== 'rejected');
  if (pending.every(({ outcome }) => outcome === 'unknown')) return true;
  const firstEndMs = Math.min(
    ...pending.map(({ outcome, endedMs }) => (outcome === 'ok' ? endedMs : Number.POSITIVE_INFINITY)),
  );
  return pending.some((first) => {
    if (first.invokedMs > firstEndMs) return false;
    const rest = pending.filter((other) => other !== first);
    if (first.outcome === 'ok' && first.found !== undefined && first.found !== value) return false;
    if (first.outcome === 'ok' && first.existed !== undefined && first.existed !== (value !== null)) return false;
    const fits = first.kind === 'swap' && value === first.expected;
    if (first.kind === 'swap' && first.outcome === 'ok' && fits !== first.swapped) return false;
    const after = first.kind === 'put' || fits ? first.value : first.kind === 'delete' ? null : value;
    return isLinearizableNaively(rest, after);
  });
}

test('the linearizability checker agrees with a brute-force search', () => {
  const values = ['a', 'b', 'c'];
  const some = fc.record({
    kind: fc.constantFrom<Operation['kind']>('get', 'put', 'delete', 'swap'),
    from: fc.integer({ min: 0, max: 12 }),
    takes: fc.integer({ min: 1, max: 6 }),
    outcome: fc.constantFrom<Operation['outcome']>('ok', 'ok', 'ok', 'unknown', 'rejected'),
    found: fc.constantFrom<string | null | undefined>(undefined, null, ...values),
    existed: fc.constantFrom(undefined, undefined, true, false),
    expected: fc.constantFrom<string | null>(null, ...values),
    swapped: fc.boolean(),
    written: fc.constantFrom(...values),
  });
  fc.assert(
    fc.property(fc.array(some, { maxLength: 7 }), fc.boolean(), (drawn, isUnique) => {
      const history = drawn.map(({ kind, from, takes, outcome, found, existed, expected, swapped, written }, i) =>
        operation({
          kind,
          invokedMs: from + i / 100,
          endedMs: from + takes + i / 100,
          outcome,
          found: found === undefined && kind === 'get' ? null : found,
          existed: kind === 'put' || kind === 'delete' ? existed : undefined,
          expected: kind === 'swap' ? expected : null,
          swapped,
          value: kind === 'put' || kind === 'swap' ? (isUnique ? (values[i] ?? `v${i}`) : written) : null,
        }),
      );
      assert.equal(checkKey(history).kind === 'linearizable', isLinearizableNaively(history));
    }),
    { numRuns: 10_000 },
  );
});
