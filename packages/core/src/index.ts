/** A member's main loop and its start, without I/O. */

export { type Beginning, type Booted, type BootOptions, boot, FORCED_FILE, MEMBER_DATA } from './boot/boot.js';
export {
  type BackupAnswer,
  type BootAnswer,
  type Booting,
  type BootQuestion,
  type BootStep,
  type BootstrapList,
  CALLER_MS,
  type CallingPeer,
  type Consulted,
  type JoinAnswer,
  type JoiningMember,
  StartRefused,
} from './boot/boot-steps.js';
export { bootstrapBatch, type FoundingMember, initialiseDirectory, recordOf } from './boot/bootstrap.js';
export {
  type BootstrapPlan,
  type Cofounder,
  type Finding,
  foundersToken,
  mayBootstrap,
  mustWithdraw,
  remembered,
} from './boot/may-bootstrap.js';
export { type RecoveredState, ReplayGarbage } from './boot/recovery.js';
export { RestoredDirectory, writeRestoredDirectory } from './boot/restored-directory.js';
export { type WaitingStep, walkBoot } from './boot/walk-boot.js';
export { loneCheck } from './checks/checks.js';
export { CHECK_INTERVAL_MS } from './checks/schedule.js';
export {
  commandTooLarge,
  type Failure,
  type FailureCode,
  type FailureOutcome,
  failure,
  failureToCatchUp,
  inDoubt,
  outcomeUnknown,
  type Result,
  stopping,
  success,
  tooManyResults,
} from './common/failure.js';
export { hasShape, isFlag, isInteger, isText, type JsonCheck, type JsonShape, shaped } from './common/json-shape.js';
export {
  COMMAND_BYTES_MAX,
  EXPIRED_AT_ONCE_MAX,
  LEARNERS_MAX,
  REPLICA_LIMITS,
  type ReplicaLimits,
  SNAPSHOT_LOG_BYTES_MIN,
  SNAPSHOT_SLICE_BYTES,
  WATCH_SLICE,
} from './common/limits.js';
export { containsCommand, dateIn, encodeRaise, raisedTo } from './common/log-entries.js';
export { memberIdText } from './common/member-id.js';
export { type QuotaOptions, type ReplicaOptions, resultsMaxOf, type StoreLimits } from './common/options.js';
export type { HistoryRoom } from './compaction/history.js';
export { Driver, type DriverSeams, EscapedError, type HaltReason } from './driver.js';
export {
  CHECK_STATUS,
  type CheckedMember,
  type CheckRecord,
  type CheckResult,
  type CheckStatus,
  decodeCheckResult,
  encodeCheckResult,
} from './members/check-record.js';
export {
  DIRECTORY_FULL_BYTES,
  Directory,
  type DirectoryMember,
  encodeMembers,
  encodePublication,
  type FirstVoter,
  markOf,
  NAME_CHARS_MAX,
  type RecordedMember,
  removalContext,
} from './members/directory.js';
export { RESTORED_PREFIX, restoredInstance } from './members/directory-marks.js';
export { type AddRequest, overlongField } from './members/membership.js';
export { dialAddress, orderedPeerUrls, URLS_MAX } from './members/peer-urls.js';
export { decodePeerView, encodePeerView, type PeerView } from './members/peer-view.js';
export { tooOldToReplace } from './members/replacement.js';
export { ANY_CLUSTER, type ClusterReport, type SecondCluster, secondCluster } from './members/second-cluster.js';
export type { Branch } from './members/timeline.js';
export { Replica } from './replica.js';
export {
  type AdminAnswer,
  type AdminOperation,
  decodeAnswer,
  decodeFailure,
  encodeJson,
  permissionDenied,
} from './requests/admin.js';
export { type Behind, behindOf, ClientGate, type ClientGateOptions, type Purpose } from './requests/client-gate.js';
export type { ReadDone } from './requests/reads.js';
export type { CommandWaiter, LongListener } from './requests/requests.js';
export { isFormerState } from './snapshots/former-state.js';
export type { ExchangedSnapshots } from './snapshots/snapshots.js';
export { count, LEASE_DOUBLINGS, type ReplicaCounters, zeroCounters } from './state/counters.js';
export { framedState, type StateEncoder } from './state/framed-state.js';
export { restoredPosition, restoredState } from './state/restore.js';
export { FrozenState, StateMachine } from './state/state-machine.js';
export { encodeHead, StateStream } from './state/state-stream.js';
export type { CommandKind, Work, WorkListener } from './state/work-meter.js';
export { AHEAD_MS_MAX } from './time/date-entries.js';
export { peerChecks, wireDriver } from './wire-driver.js';
