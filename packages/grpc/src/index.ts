/** A lean gRPC server that implements HTTP/2 itself, directly on a socket. */

export type { GrpcServerOptions } from './common/options.js';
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
export { GrpcServer } from './server.js';
