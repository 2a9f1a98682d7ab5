/** Clusters of real processes, and clients for them. */
export {
  CONDITION_TIMEOUT_MS,
  type ConditionOptions,
  ConditionTimeout,
  STEADY_ELECTION_MS,
  waitUntil,
} from '../common/waiting.js';
export { type EtcdFlags, EtcdServers, type EtcdServersOptions, STEADY_FLAGS } from './etcd-servers.js';
export { freePorts } from './free-ports.js';
export {
  hasWritten,
  historyLines,
  type RecordedKind,
  type RecordedOperation,
  type RecordedOutcome,
} from './history.js';
export { type HttpCall, type HttpResult, httpCall } from './http-call.js';
export { type AddMemberOptions, ProcessCluster, type ProcessClusterOptions, STEADY_ENV } from './process-cluster.js';
export { type ProcessExit, ProcessMember, type ProcessMemberOptions } from './process-member.js';
export { entryPoints, QUORATE_ETCD, SHORT_LIVED_NODE, shortLived, skipWithoutEtcd } from './programs.js';
export { SlowSyncs, withoutSlowSyncs } from './slow-syncs.js';
export { type LinearizabilityCheck, Workload, type WorkloadOptions } from './workload.js';
