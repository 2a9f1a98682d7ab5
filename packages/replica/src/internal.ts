/** The parts from which the simulator, benchmarks and tests build a member. Their declarations must compile without @types/node. */

export { idsOf, restoredToken, type StaticIds } from './adapters/system/member-ids.js';
export { hashPassword, isPassword, PasswordsBusyError } from './adapters/system/passwords.js';
export { nodePlatform } from './adapters/system/platform.js';
export { systemCalendar } from './adapters/system/system.js';
export { type Beginning, type Booted, type BootOptions, boot } from './core/boot/boot.js';
export {
  type BootAnswer,
  type BootstrapList,
  type CallingPeer,
  type JoinAnswer,
  type JoiningMember,
  StartRefused,
} from './core/boot/boot-steps.js';
export { type FoundingMember, recordOf } from './core/boot/bootstrap.js';
export {
  type BootstrapPlan,
  type Cofounder,
  type Finding,
  foundersToken,
  mayBootstrap,
  remembered,
} from './core/boot/may-bootstrap.js';
export type { RecoveredState } from './core/boot/recovery.js';
export { writeRestoredDirectory } from './core/boot/restored-directory.js';
export type { Failure, Result } from './core/common/failure.js';
export { REPLICA_LIMITS, type ReplicaLimits } from './core/common/limits.js';
export type { ReplicaOptions } from './core/common/options.js';
export { type Driver, type DriverSeams, EscapedError, type HaltReason } from './core/driver.js';
export { RESTORED_PREFIX } from './core/members/directory-marks.js';
export type { AddRequest } from './core/members/membership.js';
export type { PeerView } from './core/members/peer-view.js';
export { type ClusterReport, secondCluster } from './core/members/second-cluster.js';
export { HeldDirectory, type Ownership } from './core/ownership/ownership.js';
export { type ForeignClaims, Takeover } from './core/ownership/takeover.js';
export type { Replica } from './core/replica.js';
export type { AdminAnswer, AdminOperation } from './core/requests/admin.js';
export { behindOf, ClientGate } from './core/requests/client-gate.js';
export { containsCommand, raisedTo } from './core/state/command-version.js';
export { restoredState } from './core/state/restore.js';
export { StateMachine } from './core/state/state-machine.js';
export { peerChecks, wireDriver } from './core/wire-driver.js';
export { slicedWork } from './member/sliced-work.js';
export * from './seams/index.js';
export { Arena } from './virtual/arena.js';
export { isAt } from './virtual/chunks.js';
export { gatedInput } from './virtual/gated-input.js';
export { MemoryDisk } from './virtual/memory-disk.js';
export { MemoryEndpoint, MemoryNetwork } from './virtual/memory-network.js';
export { type WaitingStep, walkBoot } from './virtual/walk-boot.js';
export { WalError } from './wal/format/errors.js';
export { SnapshotUnframer } from './wal/format/snapshot-stream.js';
export { FORMER_IDENTITY_FILE, IDENTITY_FILE, type Identity } from './wal/identity.js';
export { decodePeerMessage, FIRST_VERSION, VERSIONS, type VersionRange } from './wire/index.js';
export { reportFrameKind } from './wire/reports.js';
