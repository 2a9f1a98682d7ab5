/**
 * The parts of a member that the simulator and the tests of other packages use. Their declarations must compile without
 * Node.js's types.
 */

export { idsOf, restoredToken, type StaticIds } from './member/arguments/member-ids.js';
export {
  historyBytesWithin,
  type MachineMemory,
  quotaOptions,
  userLeasesWithin,
} from './member/arguments/memory-quota.js';
export { backupOf, ReplicaExecutor } from './member/executor.js';
export { slicedWork } from './member/sliced-work.js';
export { piecesOf } from './member/start/backup-pieces.js';
