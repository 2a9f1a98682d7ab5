/** Test tools for members: simulated disks and networks, and contract tests that real and simulated implementations must pass. */
export { isOwnFailure, OWN_FAILURE, spoil, spoilt } from './any-value.js';
export { type ContractClock, clockContract } from './clock-contract.js';
export { compiled } from './compiled.js';
export { type ContractDisk, diskContract } from './disk-contract.js';
export { installerEnvironment } from './installer.js';
export { type DiskOperation, MemoryDisk, type MemoryDiskOptions } from './memory-disk.js';
export {
  type ChannelFaults,
  MemoryEndpoint,
  type MemoryEndpointOptions,
  MemoryNetwork,
  type MemoryNetworkOptions,
  type MemoryNetworkStats,
} from './memory-network.js';
export { comparable, type ModelEvent, type ModelValue, showEvent, showModelEvent } from './model-format.js';
export { type ContractCluster, type ContractMember, networkContract, type ReceivedFrame } from './network-contract.js';
export * from './processes.js';
export { randomContract } from './random-contract.js';
export { rounds } from './rounds.js';
export { StoreModel } from './store-model.js';
export { type Issued, TestCa } from './test-ca.js';
export { userWorld } from './user-world.js';
