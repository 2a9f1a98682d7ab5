/** The watch hub's public interface, for other modules and the simulator. */
export { ConvertedEvents } from './converted-events.js';
export { WatchHub } from './hub.js';
export {
  WATCH_LIMITS,
  type WatchEvent,
  type Watcher,
  type WatchHubOwner,
  type WatchLimits,
  type WatchOptions,
  type WatchSink,
  type WatchStats,
} from './types.js';
