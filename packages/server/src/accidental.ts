/** Names that became public by accident. They keep working, but the API reference leaves them out. Add nothing here. */

/** @internal */
/** @internal */
export { HttpServer, type HttpServerOptions } from './http/server.js';
/** @internal */
export type { HttpRequest, HttpResponse } from './http/types.js';
/** @internal */
export { HttpApi, type HttpApiOptions } from './http-api/api.js';
/** @internal */
export { Metrics } from './metrics/metrics.js';
