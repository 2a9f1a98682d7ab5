/** A network in memory, for tests and the simulator. */

export { gatedInput } from './gated-input.js';
export {
  type ChannelFaults,
  MemoryEndpoint,
  type MemoryEndpointOptions,
  MemoryNetwork,
  type MemoryNetworkOptions,
  type MemoryNetworkStats,
} from './memory-network.js';
