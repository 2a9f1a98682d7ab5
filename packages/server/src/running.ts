/** Internal entry point: the parts that start a server and monitor it. */

export { DURATION_PLACEHOLDER, logBlockedThread } from './live/blocked-thread.js';
export { LiveSettings } from './live/live-settings.js';
export { METRIC_TABLES, Metrics } from './metrics/metrics.js';
export { removeAbsentMembers } from './run/absent-members.js';
export type { ServeModules } from './run/defaults.js';
export { joinCluster } from './run/join.js';
export { createLog, type Log, serverLog } from './run/log.js';
export { startHealthMonitor } from './run/member-watch.js';
export { completeSettingAside, haltedAsCorrupt, type RunOutcome, setAside, wasRemovedAtStartup } from './run/rejoin.js';
export { secureStart } from './run/secure-start.js';
export {
  memberCredentialsOf,
  type OpenMember,
  type OpenStandalone,
  type RunningServer,
  type ServerModules,
  startServer,
} from './run/serve.js';
export { traceToLog } from './run/trace-log.js';
export { connectionsWithin, handleLimit } from './runtime/handle-limit.js';
