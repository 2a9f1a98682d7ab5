/**
 * Entry point for Quorate's own packages, with no stability guarantee. These exports skip argument validation, because
 * their inputs were validated when decoded. Checking again would slow down every message, entry and request.
 */
export { openRaft } from './checked-raft.js';
export type { StoredRaft } from './common/stored-raft.js';
export { checkInvariants, configMembers, isVoter } from './config/config-change.js';
export type { LogPosition } from './log/log.js';
export type { Raft } from './raft.js';
export { suspectLeader } from './suspicion.js';
