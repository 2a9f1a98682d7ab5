/** @quorate/raft: the consensus core. README.md has an example and lists what the application must do. */

export {
  applyConfigChange,
  configMembers,
  decodeConfigChange,
  encodeConfigChange,
  isLearner,
  isVoter,
  majorityOf,
  voteResult,
} from './checked-functions.js';
export { CheckedRaft as Raft } from './checked-raft.js';
export { LostEntriesError } from './common/lost-entries.js';
export * from './common/types.js';
export { ConfigChangeError, EMPTY_CONFIG } from './config/config-change.js';
export { ConfigChangeDecodeError } from './config/config-change-codec.js';
export type { VoteResult } from './config/quorum.js';
// These functions format Raft entries, messages and state as text, for logs, tools and tests.
export {
  describeConfigChange,
  describeEntries,
  describeEntry,
  describeMessage,
  describeProgress,
  describeReady,
  describeSnapshot,
  describeStatus,
} from './describe.js';
export { checkState, checkTransition, type RaftSnapshot, snapshotState } from './invariants.js';
