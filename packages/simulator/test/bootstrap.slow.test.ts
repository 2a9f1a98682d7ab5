/**
 * Tests bootstrapping a cluster from all of its members at once, including the case where a member later loses its
 * disk.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type RunResult, run } from '../src/index.js';

const LINES_MAX = 200_000;
/** Seeds for runs in which a member loses its disk after the cluster is created. */
const SEEDS = [3, 6];

function together(seed: number, faults: RunResult['scenario']['faults'], isEmbedded = false): RunResult {
  const change = {
    members: 3,
    founding: 'together',
    isEmbedded,
    plan: 'none',
    faults,
    stormMs: 8_000,
    crashPointChance: 0,
  } as const;
  const result = run({ seed, change, linesMax: LINES_MAX });
  assert.equal(result.failure, undefined, result.failure?.message);
  return result;
}

function linesWith({ lines }: RunResult, text: string): readonly string[] {
  return lines.filter((line) => line.includes(text));
}

test('each initial member bootstraps exactly once and never sends a join request', () => {
  const result = together(3, {});
  assert.equal(linesWith(result, 'bootstraps itself').length, 3);
  assert.equal(linesWith(result, 'joins by').length, 0);
});

test('a member added after bootstrap joins the cluster', () => {
  const result = together(3, { add: 1 });
  assert.equal(linesWith(result, 'bootstraps itself').length, 3);
  assert.ok(linesWith(result, 'joins by').length > 0);
});

test('an initial member that lost its disk is re-added instead of bootstrapping again', () => {
  const results = SEEDS.map((seed) => together(seed, { wipe: 1 }));
  const refused = results.flatMap((result) => linesWith(result, 'must not bootstrap itself'));
  assert.ok(refused.length > 0);
  for (const line of refused) assert.match(line, /has already been bootstrapped|permanently removed/);
  for (const result of results) assert.equal(linesWith(result, 'bootstraps itself').length, 3);
});

test('a wiped member that bootstrapped a second cluster halts on contact with the original cluster', () => {
  const change = {
    members: 3,
    founding: 'listed',
    plan: 'forgetful-founder',
    faults: {},
    stormMs: 8_000,
    crashPointChance: 0,
  } as const;
  const results = SEEDS.map((seed) => run({ seed, change, linesMax: LINES_MAX }));
  for (const { failure } of results) assert.equal(failure, undefined, failure?.message);
  const stopped = results.flatMap((result) => linesWith(result, 'bootstrapped, from another data directory'));
  assert.ok(stopped.length > 0);
  for (const line of stopped) assert.match(line, / n1 +member halts: /);
});

test('under the rules of open(), an initial member that lost its disk returns under a new id by itself', () => {
  const results = SEEDS.map((seed) => together(seed, { wipe: 1 }, true));
  assert.ok(results.some((result) => linesWith(result, 'asks for a new id: gets').length > 0));
  for (const result of results) assert.equal(linesWith(result, 'bootstraps itself').length, 3);
});
