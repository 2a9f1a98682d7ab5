/** Tests which fulls a rehearsal marks, by the checks that it has replayed. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { CheckRecord, CheckResult } from '@quorate/replica';
import { diagnoseMismatch, type NamedManifest } from '../../src/rebuild/diagnose-mismatch.js';

const memberOf = async ({ index }: NamedManifest): Promise<number> => (index < 30 ? 1 : 2);

/** Member 1 has uploaded the fulls 10 and 20, and member 2 the full 40, which they do not lead to. */
async function marksAfter(...results: readonly CheckResult[]): Promise<unknown> {
  const fulls = [10, 20, 40].map((index) => ({ index, name: `full ${index}` }) as NamedManifest);
  const members = results.map((result, at) => ({ id: at + 1, name: `n${at + 1}`, result }));
  const check: CheckRecord = {
    result: 'different',
    index: 30,
    revision: 1,
    dateMs: 0,
    members,
    differing: [],
    clusterVersion: 6,
  };
  const { outvoted, conflicting } =
    (await diagnoseMismatch({ fulls, unmatched: fulls[2], checks: [check], memberOf })) ?? {};
  return { outvoted, conflicting: conflicting?.toSorted() };
}

test('all full backups from a member are flagged as unreliable if its data diverged from the majority', async () => {
  assert.deepEqual(await marksAfter('different', 'equal', 'equal'), {
    outvoted: ['full 10', 'full 20'],
    conflicting: [],
  });
});

test('no member is blamed for a mismatch if the consistency check found no majority', async () => {
  assert.deepEqual(await marksAfter('different', 'different'), {
    outvoted: [],
    conflicting: ['full 10', 'full 20', 'full 40'],
  });
});
