/** The client's error class. Each error's `outcome` says whether the request may have been applied. */

import { type AnyErrorCode, type Outcome, StoreError } from '@quorate/api';
import { type EtcdErrorName, etcdErrorNameOf, GRPC_CODES, type GrpcCode, type GrpcCodeName } from '@quorate/proto';

export type { Outcome } from '@quorate/api';

export interface ClientErrorDetails extends ErrorOptions {
  readonly endpoint?: string | undefined;
  readonly compactRevision?: number | undefined;
}

/** The error thrown when a call, stream, lease or watch fails. */
export class ClientError extends StoreError {
  /** gRPC's status code, from the server or from this client. */
  readonly grpcCode: number;
  /** Name of the matching etcd error, such as `LeaseNotFound`. Undefined if the message is not a known etcd error. */
  readonly etcdName: EtcdErrorName | undefined;
  /** Endpoint that the request was sent to, or undefined if the request was never sent. */
  readonly endpoint: string | undefined;
  /** Oldest available revision. Set only when a watch failed because its start revision was compacted. */
  override readonly compactRevision: number | undefined;

  constructor(grpcCode: number, outcome: Outcome, message: string, details: ClientErrorDetails = {}) {
    const etcdName = etcdErrorNameOf(message);
    const cause = details.cause === undefined ? {} : { cause: details.cause };
    super(codeOf(grpcCode, etcdName, message), outcome, message, cause);
    this.name = 'ClientError';
    this.grpcCode = grpcCode;
    this.etcdName = etcdName;
    this.endpoint = details.endpoint;
    this.compactRevision = details.compactRevision;
  }

  /** Name of the gRPC status code, such as `UNAVAILABLE`. An unrecognized code gives `UNKNOWN`. */
  get grpcName(): GrpcCodeName {
    return GRPC_NAMES.get(this.grpcCode) ?? 'UNKNOWN';
  }
}

/** Maps etcd error names to StoreError codes, so that remote and embedded stores report the same codes. */
const CODES_BY_NAME: Partial<Record<EtcdErrorName, AnyErrorCode>> = {
  EmptyKey: 'key-empty',
  RequestTooLarge: 'request-too-large',
  Compacted: 'compacted',
  FutureRevision: 'future-revision',
  LeaseNotFound: 'lease-not-found',
  NoSpace: 'no-space',
  TooManyRequests: 'busy',
  NoLeader: 'no-leader',
  Stopped: 'stopped',
  Timeout: 'timeout',
  AuthFailed: 'denied',
  UserEmpty: 'denied',
};

const CODES: Readonly<Record<GrpcCodeName, AnyErrorCode>> = {
  OK: 'unavailable',
  CANCELED: 'cancelled',
  UNKNOWN: 'unavailable',
  INVALID_ARGUMENT: 'invalid-argument',
  DEADLINE_EXCEEDED: 'timeout',
  NOT_FOUND: 'invalid-argument',
  ALREADY_EXISTS: 'invalid-argument',
  PERMISSION_DENIED: 'permission-denied',
  RESOURCE_EXHAUSTED: 'busy',
  FAILED_PRECONDITION: 'invalid-argument',
  ABORTED: 'unavailable',
  OUT_OF_RANGE: 'invalid-argument',
  UNIMPLEMENTED: 'invalid-argument',
  INTERNAL: 'unavailable',
  UNAVAILABLE: 'unavailable',
  DATA_LOSS: 'corrupt',
  UNAUTHENTICATED: 'denied',
};

/** Matches a server's or a proxy's "request too large" error. */
const TOO_LARGE = /^grpc: received message .*larger than max|^HTTP status \d+: the request is larger/;
/** Matches Quorate's error for a write that was applied, but whose response is too large. */
const ANSWER_TOO_LARGE = /^etcdserver: applied, but its answer has /;

function codeOf(grpcCode: number, etcdName: EtcdErrorName | undefined, message: string): AnyErrorCode {
  if (TOO_LARGE.test(message)) return 'request-too-large';
  if (ANSWER_TOO_LARGE.test(message)) return 'answer-too-large';
  return (etcdName && CODES_BY_NAME[etcdName]) ?? CODES[GRPC_NAMES.get(grpcCode) ?? 'UNKNOWN'];
}

const GRPC_NAMES: ReadonlyMap<number, GrpcCodeName> = new Map(
  Object.entries(GRPC_CODES).map(([name, code]) => [code, name as GrpcCodeName]),
);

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

/**
 * Creates the error for a failed call. If the call only reads, its outcome is never 'unknown', because it cannot have changed anything.
 */
export function clientError(failure: CallFailure, isRead: boolean, endpoint?: string): ClientError {
  const { grpcCode, message, cause } = failure;
  return new ClientError(grpcCode, outcomeOf(failure, isRead), message, { endpoint, cause });
}

function outcomeOf({ grpcCode, message, stage }: CallFailure, isRead: boolean): Outcome {
  if (stage === 'answered' && (MISTAKES.has(grpcCode) || TOO_LARGE.test(message))) return 'invalid';
  if (isRead || stage === 'unsent') return 'rejected';
  if (stage === 'sent') return 'unknown';
  const name = etcdErrorNameOf(message);
  return REFUSALS.has(grpcCode) || (name !== undefined && REFUSALS_BY_NAME.has(name)) ? 'rejected' : 'unknown';
}

/** Returns whether the error is transient, so that a retry may succeed. Same rule as in etcd's client. */
export function isPassing({ grpcCode }: ClientError): boolean {
  return grpcCode === GRPC_CODES.UNAVAILABLE || grpcCode === GRPC_CODES.INTERNAL;
}

/** Returns the failure for an HTTP status with which a proxy refuses a request for the size of its body or headers. */
export function oversizeOf(httpStatus: number): Pick<CallFailure, 'grpcCode' | 'message'> | undefined {
  if (httpStatus !== 413 && httpStatus !== 431) return undefined;
  const message = `HTTP status ${httpStatus}: the request is larger than the server, or a proxy before it, allows`;
  return { grpcCode: GRPC_CODES.INVALID_ARGUMENT, message };
}

/** Makes the error for a request that is invalid and was not sent. */
export function invalidRequest(message: string, cause?: unknown): ClientError {
  return new ClientError(GRPC_CODES.INVALID_ARGUMENT, 'invalid', message, { cause });
}
