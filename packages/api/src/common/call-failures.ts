/** The failure of a gRPC call, and what it says about the request's outcome. */
import { type EtcdErrorName, etcdErrorNameOf, GRPC_CODES, type GrpcCode } from '@quorate/proto';
import type { Outcome } from './errors.js';

// The simulator plays a server with these.
export { ETCD_ERRORS, type EtcdErrorName, GRPC_CODES } from '@quorate/proto';
export { sessionLostMessage } from '@quorate/proto/tickets';

/** Matches a server's or a proxy's "request too large" error. */
export const TOO_LARGE: RegExp = /^grpc: received message .*larger than max|^HTTP status \d+: the request is larger/;

/** The failure of a call. */
export interface CallFailure {
  readonly grpcCode: number;
  readonly message: string;
  /**
   * How far the request got:
   * - `unsent`: no server accepted the request.
   * - `sent`: a server may have accepted the request.
   * - `answered`: a server responded with this error.
   */
  readonly stage: 'unsent' | 'sent' | 'answered';
  readonly cause?: unknown;
  /** Whether the store has recorded this error under the write's ticket, so that no attempt at the write is applied. */
  readonly isFinal?: boolean;
  /** Whether the client has other endpoints, or a voter has served it before. A learner is then most likely a member that is still joining. */
  readonly expectsVoter?: boolean;
}

/** Status codes that guarantee the server did not apply the request. */
const REFUSALS: ReadonlySet<number> = new Set<GrpcCode>([
  GRPC_CODES.NOT_FOUND,
  GRPC_CODES.ALREADY_EXISTS,
  GRPC_CODES.PERMISSION_DENIED,
  GRPC_CODES.FAILED_PRECONDITION,
  GRPC_CODES.UNAUTHENTICATED,
  GRPC_CODES.DATA_LOSS,
]);

/** Status codes that indicate an invalid request. */
const MISTAKES: ReadonlySet<number> = new Set<GrpcCode>([
  GRPC_CODES.INVALID_ARGUMENT,
  GRPC_CODES.OUT_OF_RANGE,
  GRPC_CODES.UNIMPLEMENTED,
]);

/** Additional etcd errors that guarantee that the request was not applied. They are matched by name, as their gRPC codes are ambiguous. */
const REFUSALS_BY_NAME: ReadonlySet<EtcdErrorName> = new Set<EtcdErrorName>([
  'NoSpace',
  'TooManyRequests',
  'NoLeader',
  'Unhealthy',
  'MemberNotEnoughStarted',
  'NoPasswordUser',
  'ElectionNotLeader',
  'ElectionNoLeader',
  'MissingElectionLeader',
]);

export function outcomeOf({ grpcCode, message, stage }: CallFailure, isRead: boolean): Outcome {
  if (stage === 'answered' && (MISTAKES.has(grpcCode) || TOO_LARGE.test(message))) return 'invalid';
  if (isRead || stage === 'unsent') return 'rejected';
  if (stage === 'sent') return 'unknown';
  const name = etcdErrorNameOf(message);
  return REFUSALS.has(grpcCode) || (name !== undefined && REFUSALS_BY_NAME.has(name)) ? 'rejected' : 'unknown';
}
