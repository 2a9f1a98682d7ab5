/**
 * Internal entry point for this workspace, with no stability guarantee. It skips argument validation: inputs are validated when decoded,
 * and checking again would slow down every message, entry and request.
 */
export { openRaft } from './checked-raft.js';
export { checkInvariants, configMembers, isVoter } from './config-change.js';
export type { Raft } from './raft.js';
