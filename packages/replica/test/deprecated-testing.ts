/**
 * `@quorate/replica/testing`, with the names that it had in release 0.1.0. It resolves only in the workspace, and is
 * not published.
 *
 * This file is among the tests, because the package's sources cannot import testkit, which imports them.
 */

/** @deprecated Import these from `@quorate/io/virtual`. */
export { type DiskOperation, MemoryDisk, type MemoryDiskOptions } from '@quorate/io/virtual';
/** @deprecated Import these from `@quorate/store/reference/model-format`. */
export {
  comparable,
  type ModelEvent,
  type ModelValue,
  showEvent,
  showModelEvent,
} from '@quorate/store/reference/model-format';
/** @deprecated Import it from `@quorate/store/reference/store-model`. */
export { StoreModel } from '@quorate/store/reference/store-model';
/** @deprecated Import these from `@quorate/testkit`. */
export {
  type AddMemberOptions,
  CONDITION_TIMEOUT_MS,
  type ConditionOptions,
  ConditionTimeout,
  type ContractClock,
  type ContractCluster,
  type ContractDisk,
  type ContractMember,
  clockContract,
  diskContract,
  EtcdServers,
  type EtcdServersOptions,
  freePorts,
  type HttpCall,
  type HttpResult,
  hasWritten,
  historyLines,
  httpCall,
  type LinearizabilityCheck,
  networkContract,
  ProcessCluster,
  type ProcessClusterOptions,
  type ProcessExit,
  ProcessMember,
  type ProcessMemberOptions,
  type ReceivedFrame,
  type RecordedKind,
  type RecordedOperation,
  type RecordedOutcome,
  randomContract,
  Workload,
  type WorkloadOptions,
  waitUntil,
} from '@quorate/testkit';
/** @deprecated Import these from `@quorate/transport/virtual`. */
export {
  type ChannelFaults,
  MemoryEndpoint,
  type MemoryEndpointOptions,
  MemoryNetwork,
  type MemoryNetworkOptions,
  type MemoryNetworkStats,
} from '@quorate/transport/virtual';
