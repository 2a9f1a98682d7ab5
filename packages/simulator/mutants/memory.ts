/** Mutants that let readers fill the quota or the memory. */
import { inReplica, type Mutant } from './mutant.js';

const found = {
  bug: 'own',
  kind: 'liveness',
  test: 'packages/simulator/dist/test/memory-run.test.js',
  outOfReach: 'these runs have no quota; runs with a quota are in that test',
} as const;

export const memory: readonly Mutant[] = [
  {
    ...found,
    name: 'unread-watch-fills-the-quota',
    planted: 'history: a watch that is not read keeps four budgets of history, even if they fill the quota',
    edits: [inReplica('replica/upkeep/history', 'freeBytes / 2', 'Infinity')],
  },
  {
    ...found,
    name: 'readers-are-never-aborted',
    planted: 'store: stalled readers keep their versions, however much memory they hold together',
    edits: [inReplica('store/readers', 'abort(cost.reader);', '')],
  },
];
