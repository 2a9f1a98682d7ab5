/** Parts of a member for this repository's own packages, benchmarks and tests. They may change in every release. */

export { FileDisk } from './adapters/disk/file-disk.js';
export { holdByKernel, isHeldByKernel } from './adapters/system/kernel-lock.js';
export { idsOf, restoredToken, type StaticIds } from './adapters/system/member-ids.js';
export { hashPassword, isPassword, PasswordsBusyError } from './adapters/system/passwords.js';
export { nodePlatform } from './adapters/system/platform.js';
export { RareReports } from './adapters/system/rare-reports.js';
export { systemClock, systemRandom } from './adapters/system/system.js';
export { asciiHost } from './adapters/tcp/ascii-host.js';
export { readDirectly } from './adapters/tcp/direct-reads.js';
export { type ListenAddress, type Listening, listenAtHost, withPort } from './adapters/tcp/listen.js';
export { readRevocations, revocationIdOf } from './adapters/tls/revocations.js';
export { type Beginning, type Booted, type BootOptions, boot, MEMBER_DATA } from './core/boot/boot.js';
export {
  type BootAnswer,
  type BootStep,
  type Caller,
  type FoundingList,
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
export { writeRestoredFolder } from './core/boot/restored-folder.js';
export type { Failure, FailureOutcome, Result } from './core/common/failure.js';
export { REPLICA_LIMITS, type ReplicaLimits } from './core/common/limits.js';
export type { ReplicaOptions } from './core/common/options.js';
export { Driver, EscapedError, type HaltReason } from './core/driver.js';
export type { AddRequest } from './core/members/membership.js';
export type { PeerView } from './core/members/peer-view.js';
export { RESTORED_PREFIX, restoredMarks } from './core/members/restores.js';
export { type ClusterReport, type SecondCluster, secondCluster } from './core/members/second-cluster.js';
export type { ReplicaOwner, ReplicaSeams } from './core/owner.js';
export { HeldFolder, type Tenure } from './core/ownership/tenure.js';
export { type ForeignClaims, Vigil } from './core/ownership/vigil.js';
export type { Replica } from './core/replica.js';
export type { AdminAnswer, AdminOperation } from './core/requests/admin.js';
export { behindOf, ClientGate, type ClientGateOptions, type Purpose } from './core/requests/client-gate.js';
export { containsCommand, raisedTo } from './core/state/command-version.js';
export { restoredState } from './core/state/restore.js';
export { StateMachine } from './core/state/state-machine.js';
export { COMPARE_RESULTS, SORT_ORDERS, SORT_TARGETS } from './embedded/etcd-names.js';
export { randomLeaseId, updateOf } from './embedded/put-updates.js';
export { type Memory, memoryThere } from './member/arguments/memory-quota.js';
export { type SlicedTask, slicedWork } from './member/sliced-work.js';
export * from './seams/index.js';
export { Arena } from './virtual/arena.js';
export { isAt } from './virtual/chunks.js';
export { type DiskOperation, MemoryDisk } from './virtual/memory-disk.js';
export { type ChannelFaults, MemoryEndpoint, MemoryNetwork } from './virtual/memory-network.js';
export { type WaitingStep, walkBoot } from './virtual/walk-boot.js';
export { WalError } from './wal/format/errors.js';
export { SnapshotUnframer } from './wal/format/snapshot-stream.js';
export { FORMER_IDENTITY_FILE, IDENTITY_FILE, type Identity } from './wal/identity.js';
export type { Wal } from './wal/wal.js';
export { decodePeerMessage, FIRST_VERSION, type PeerMessage, VERSIONS, type Versions } from './wire/index.js';
