/** Parts of a member for this repository's own packages, benchmarks and tests. They may change in every release. */

export { asciiHost } from './adapters/ascii-host.js';
export { readDirectly } from './adapters/direct-reads.js';
export { FileDisk } from './adapters/file-disk.js';
export { holdByKernel, isHeldByKernel } from './adapters/kernel-lock.js';
export { type ListenAddress, type Listening, listenAtHost, withPort } from './adapters/listen.js';
export { idsOf, restoredToken, type StaticIds } from './adapters/member-ids.js';
export { hashPassword, isPassword, PasswordsBusyError } from './adapters/passwords.js';
export { nodePlatform } from './adapters/platform.js';
export { RareReports } from './adapters/rare-reports.js';
export { readRevocations, revocationIdOf } from './adapters/revocations.js';
export { systemClock, systemRandom } from './adapters/system.js';
export { type Memory, memoryThere } from './arguments/memory-quota.js';
export { readVarint, varintBytes, writeVarint } from './codec/integers.js';
export { COMPARE_RESULTS, SORT_ORDERS, SORT_TARGETS } from './embedded/etcd-names.js';
export { randomLeaseId, updateOf } from './embedded/put-updates.js';
export { type SlicedTask, slicedWork } from './member/sliced-work.js';
export { type Beginning, type Booted, type BootOptions, boot, MEMBER_DATA } from './replica/boot/boot.js';
export {
  type BootAnswer,
  type BootStep,
  type Caller,
  type FoundingList,
  type JoinAnswer,
  type JoiningMember,
  StartRefused,
} from './replica/boot/boot-steps.js';
export { type FoundingMember, recordOf } from './replica/boot/bootstrap.js';
export {
  type BootstrapPlan,
  type Cofounder,
  type Finding,
  foundersToken,
  mayBootstrap,
  remembered,
} from './replica/boot/may-bootstrap.js';
export type { RecoveredState } from './replica/boot/recovery.js';
export { writeRestoredFolder } from './replica/boot/restored-folder.js';
export type { Failure, FailureOutcome, Result } from './replica/common/failure.js';
export { REPLICA_LIMITS, type ReplicaLimits } from './replica/common/limits.js';
export type { ReplicaOptions } from './replica/common/options.js';
export { Driver, EscapedError, type HaltReason } from './replica/driver.js';
export type { AddRequest } from './replica/members/membership.js';
export type { PeerView } from './replica/members/peer-view.js';
export { RESTORED_PREFIX, restoredMarks } from './replica/members/restores.js';
export { type ClusterReport, type SecondCluster, secondCluster } from './replica/members/second-cluster.js';
export type { ReplicaOwner, ReplicaSeams } from './replica/owner.js';
export type { Replica } from './replica/replica.js';
export type { AdminAnswer, AdminOperation } from './replica/requests/admin.js';
export { behindOf, ClientGate, type ClientGateOptions, type Purpose } from './replica/requests/client-gate.js';
export { containsCommand, raisedTo } from './replica/state/command-version.js';
export { restoredState } from './replica/state/restore.js';
export { StateMachine } from './replica/state/state-machine.js';
export { HeldFolder, type Tenure } from './replica/tenure/tenure.js';
export { type ForeignClaims, Vigil } from './replica/tenure/vigil.js';
export * from './seams/index.js';
export * from './store/index.js';
export { Arena } from './testing/arena.js';
export { isAt } from './testing/chunks.js';
export { type DiskOperation, MemoryDisk } from './testing/memory-disk.js';
export { type ChannelFaults, MemoryEndpoint, MemoryNetwork } from './testing/memory-network.js';
export { comparable, type ModelEvent, showEvent, showModelEvent } from './testing/model-format.js';
export { StoreModel } from './testing/store-model.js';
export { type WaitingStep, walkBoot } from './testing/walk-boot.js';
export { WalError } from './wal/errors.js';
export { FORMER_IDENTITY_FILE, IDENTITY_FILE, type Identity } from './wal/identity.js';
export { SnapshotUnframer } from './wal/snapshot-stream.js';
export type { Wal } from './wal/wal.js';
export * from './watch/index.js';
export { decodePeerMessage, FIRST_VERSION, type PeerMessage, VERSIONS, type Versions } from './wire/index.js';
