/** Internal entry point: the parts that start a server and monitor it. */

export { METRIC_TABLES, Metrics } from './metrics/metrics.js';
export { DURATION_PLACEHOLDER, logBlockedThread } from './reload/blocked-thread.js';
export { LiveSettings } from './reload/live-settings.js';
export { connectionsWithin, handleLimit } from './runtime/handle-limit.js';
export { removeAbsentMembers } from './startup/absent-members.js';
export type { ServeModules } from './startup/defaults.js';
export { startHealthMonitor } from './startup/health-monitor.js';
export { joinCluster } from './startup/join.js';
export { createLog, type Log, serverLog } from './startup/log.js';
export {
  completeSettingAside,
  haltedAsCorrupt,
  type RunOutcome,
  setAside,
  wasRemovedAtStartup,
} from './startup/rejoin.js';
export { secureStart } from './startup/secure-start.js';
export {
  memberCredentialsOf,
  type OpenMember,
  type OpenStandalone,
  type RunningServer,
  type ServerModules,
  startServer,
} from './startup/serve.js';
export { traceToLog } from './startup/trace-log.js';
