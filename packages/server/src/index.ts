/** The server as a library. */

export { QUORATE_VERSION } from './common/version.js';
export type { ConfigEntry, ConfigResult, ConfigSources } from './config/parse.js';
// For programs that run a server in their own process.
export { parseConfig } from './config/parse.js';
export type { Config, LogFormat, LogLevel, Setting, SettingKey } from './config/settings.js';
export { flagName, settings } from './config/settings.js';
// For programs that call the HTTP API without a socket, such as benchmarks.
export type { HttpApiOptions } from './http-api/api.js';
export { HttpApi } from './http-api/api.js';
export type { HttpServerOptions } from './listen/server.js';
export { HttpServer } from './listen/server.js';
export type { HttpRequest, HttpResponse } from './listen/types.js';
export { Metrics } from './metrics/metrics.js';
export type { Log, LogOptions } from './run/log.js';
export { createLog } from './run/log.js';
export type { OpenMember, OpenMemberOptions, OpenStandalone, RunningServer, ServerModules } from './run/serve.js';
export { startServer } from './run/serve.js';
