/** Tests how long each voter waits before it starts an election. See timing/election-delay.ts. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { electionDelays } from '../../src/timing/election-delay.js';
import { randomOf } from '../virtual-cluster.js';

const config = { voters: [1, 2, 3], votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false };

/**
 * Returns 50 pairs of election delays for two voters that campaign in the same time slot.
 *
 * A voter's slot depends on its position in the voter list and on the term of its last applied entry. Slots normally
 * differ, but the terms here are chosen to make them collide.
 */
function draws(electionTicks: number, hasLeader: boolean): readonly (readonly [one: number, other: number])[] {
  const random = randomOf(1);
  const one = electionDelays(
    1,
    random.stream('one'),
    () => hasLeader,
    () => ({ config, appliedTerm: 2 }),
  );
  const other = electionDelays(
    2,
    random.stream('other'),
    () => hasLeader,
    () => ({ config, appliedTerm: 1 }),
  );
  return Array.from({ length: 50 }, () => [one(electionTicks), other(electionTicks)] as const);
}

test('two voters usually get different election delays, even with a short election timeout', () => {
  for (const electionTicks of [2, 5, 10, 100]) {
    const apart = draws(electionTicks, false).filter(([one, other]) => one !== other);
    assert.ok(apart.length > 25, `${apart.length} of 50 with ${electionTicks} ticks`);
  }
});

test('after the loss of a leader, voters with the same state campaign one after another', () => {
  const random = randomOf(1);
  for (const appliedTerm of [1, 2, 3]) {
    const delays = [1, 2, 3].map((id) =>
      electionDelays(
        id,
        random.stream(`${id}`),
        () => true,
        () => ({ config, appliedTerm }),
      )(100),
    );
    assert.ok(new Set(delays).size === 3 && Math.max(...delays) <= 34, String(delays));
  }
});
