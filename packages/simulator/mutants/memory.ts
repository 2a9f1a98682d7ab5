/** Mutants that let readers or small requests fill the quota or the memory. */
import { inReplica, inStateMachine, type Mutant } from './mutant.js';

const found = {
  bug: 'own',
  kind: 'liveness',
  test: 'packages/simulator/dist/test/memory-run.slow.test.js',
  outOfReach: 'these runs have no quota; runs with a quota are in that test',
} as const;

export const memory: readonly Mutant[] = [
  {
    ...found,
    name: 'unread-watch-fills-the-quota',
    planted: 'history: a watch that is not read keeps four budgets of history, even if they fill the quota',
    edits: [inReplica('compaction/history', 'freeBytes / 2', 'Infinity')],
  },
  {
    ...found,
    name: 'readers-are-never-aborted',
    planted: 'store: stalled readers keep their versions, however much memory they hold together',
    edits: [inStateMachine('keyspace/readers', 'abort(cost.reader);', '')],
  },
  {
    ...found,
    name: 'writes-are-charged-by-their-request',
    planted: 'quota: a put that keeps, appends to or merges into a value is charged only the bytes that were sent',
    edits: [inStateMachine('write/cost', 'keyBytes + keptBytes + newBytes', 'keyBytes + newBytes')],
  },
  {
    ...found,
    name: 'pending-writes-are-free',
    planted: 'quota: the leader reserves nothing for the writes that it has proposed and not applied',
    edits: [inReplica('admission/write-admission', 'reservations.reserve(cost, raft.lastIndex + 1);', '')],
  },
];
