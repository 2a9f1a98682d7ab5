/** A lean gRPC server that implements HTTP/2 itself, directly on a socket. */

/** @internal */
export { COSTLY_BYTES, Turns, turns } from './common/event-loop-budget.js';
export type { GrpcServerOptions } from './common/options.js';
/** @internal */
export type { Accountant, ClaimedHead } from './common/reservations.js';
export { GrpcStatus } from './common/status.js';
export type { GrpcServerStats } from './connections.js';
export type {
  CancelReason,
  ServerStreamHandler,
  StreamCall,
  StreamHandler,
  UnaryCall,
  UnaryHandler,
} from './grpc/api.js';
export type { Metadata, MetadataFields } from './grpc/metadata.js';
export { type HealthMethod, type HealthObserver, HealthService, ServingStatus } from './health.js';
/** @internal */
export type { HttpHandler, HttpStream } from './http2/http-stream.js';
export { GrpcServer } from './server.js';
