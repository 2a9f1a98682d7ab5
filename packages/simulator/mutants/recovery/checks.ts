/** Mutants that let a damaged member win a comparison, or spread its state. */
import { inReplica, type Mutant, replicaTest } from '../mutant.js';

const found = {
  bug: 'own',
  kind: 'safety',
  test: 'packages/simulator/dist/test/repair-run.slow.test.js',
  outOfReach: 'no state is damaged in these runs; runs with a damaged member are in that test',
} as const;

export const checks: readonly Mutant[] = [
  {
    ...found,
    name: 'a-copy-is-a-witness',
    planted: "checks: a member that got the leader's snapshot counts as a second witness for the leader's state",
    edits: [inReplica('checks/witnesses', '[id, ...origin.sources]', '[id]')],
  },
  {
    ...found,
    name: 'a-snapshot-replaces-unseen',
    planted: 'checks: a member does not keep the state that a snapshot contradicts',
    edits: [inReplica('snapshots/snapshots', 'const reason = slice.value;', 'const reason = undefined;')],
  },
  {
    ...found,
    name: 'snapshots-leave-unchecked',
    planted: 'checks: the leader sends its snapshot without being compared first',
    edits: [inReplica('checks/snapshot-gate', 'return !isHeld;', 'return true;')],
    test: replicaTest('checks/copies.slow'),
    outOfReach: 'no state is damaged in these runs',
  },
];
