/**
 * Internal entry point: the helpers for ids, printable text, problem reports, bulk writes and the socket of a shared
 * data directory.
 */

export { backupSummary } from './common/backup-problems.js';
export { checkProblems } from './common/check-problems.js';
export { errorFields } from './common/error-fields.js';
export { memberIdText } from './common/member-id.js';
export { printable } from './common/printable.js';
export {
  bestSurvivor,
  lagOf,
  MEMBER_DIFFERS_PAGE,
  type MemberLogEnd,
  NO_LEADER,
  type Problem,
  QUOTA_REMEDY,
  quorumOf,
  splitBrainProblems,
  survivorAdvice,
} from './common/problems.js';
export { CLOCK_AHEAD_MS_MAX, revisionAtTime } from './common/revision-at-time.js';
export { HOST_FOLDER, HOST_SOCKET, SOCKET_ENDPOINT, socketEndpoint, socketPathIn } from './common/shared-socket.js';
export { TransactionPacker } from './common/transaction-packer.js';
export { hasRecipePrefix, reasonToSkip } from './common/undo-rules.js';
export { type Findings, type JudgedStatus, problemsOf } from './common/verdict.js';
