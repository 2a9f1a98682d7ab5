/** Internal entry point: the client side of the HTTP API. */

export { type ClientRequest, type ClientResponse, RequestFailure, send } from './http-api/client.js';
export type { ClusterLoad } from './traffic/cluster-load.js';
