/**
 * @quorate/raft/testing: in-memory clusters, the transcript interpreter and invariant checks, for testing the core and
 * code built on it.
 */
export { checkState, checkTransition, type RaftSnapshot, snapshotState } from '../invariants.js';
// Release 0.1.0 exported these names.
export {
  type Envelope,
  RaftCluster,
  RaftCluster as Cluster,
  type RaftClusterOptions,
  type RaftClusterOptions as ClusterOptions,
} from './cluster.js';
export { Interaction } from './interaction.js';
export type { DurableState as Disk } from './test-member.js';
export { type DurableState, emptyDisk, type MachineState, TestMember } from './test-member.js';
