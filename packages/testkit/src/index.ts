/** Test tools for members: simulated disks and networks, and contract tests that real and simulated implementations must pass. */

export { type DiskOperation, MemoryDisk, type MemoryDiskOptions } from '@quorate/replica/virtual/memory-disk';
export {
  type ChannelFaults,
  MemoryEndpoint,
  type MemoryEndpointOptions,
  MemoryNetwork,
  type MemoryNetworkOptions,
  type MemoryNetworkStats,
} from '@quorate/replica/virtual/memory-network';
export {
  comparable,
  type ModelEvent,
  type ModelValue,
  showEvent,
  showModelEvent,
} from '@quorate/store/reference/model-format';
export { StoreModel } from '@quorate/store/reference/store-model';
export { isOwnFailure, OWN_FAILURE, spoil, spoilt } from './common/any-value.js';
export { compiled } from './common/compiled.js';
export { installerEnvironment } from './common/installer.js';
export { rounds } from './common/rounds.js';
export { type Issued, TestCa } from './common/test-ca.js';
export { userWorld } from './common/user-world.js';
export { type ContractClock, clockContract } from './contracts/clock.js';
export { type ContractDisk, diskContract } from './contracts/disk.js';
export { type ContractCluster, type ContractMember, networkContract, type ReceivedFrame } from './contracts/network.js';
export { randomContract } from './contracts/random.js';
export * from './processes/index.js';
