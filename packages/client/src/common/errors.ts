/** The client's error class. Each error's `outcome` says whether the request may have been applied. */

import { type AnyErrorCode, type Outcome, StoreError } from '@quorate/api';
import { type CallFailure, outcomeOf } from '@quorate/api/common';
import { type EtcdErrorName, etcdErrorNameOf, GRPC_CODES, type GrpcCodeName } from '@quorate/proto';
import { type ErrorStatus, refusalOf } from '@quorate/proto/refusal-texts';
import { REFUSALS, type RefusalCode } from '@quorate/proto/refusals';

export type { Outcome } from '@quorate/api';
export type { CallFailure };

export interface ClientErrorDetails extends ErrorOptions {
  readonly endpoint?: string | undefined;
  readonly compactRevision?: number | undefined;
  /** @internal */
  readonly refusal?: string | undefined;
}

/** The server cannot name its limit, because etcd's clients recognize the error by its exact text. */
const OPERATION_LIMITS =
  'by default, a server allows 1,024: see QUORATE_TXN_OPERATIONS_MAX; etcd and quorate-etcd allow 128: see --max-txn-ops';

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
  /** @internal */
  override readonly refusal: RefusalCode;
  /** @internal Whether the server has sent `refusal`, as Quorate does and etcd does not. */
  readonly hasRefusalCode: boolean;

  constructor(grpcCode: number, outcome: Outcome, message: string, details: ClientErrorDetails = {}) {
    const refusal = refusalOf({ grpcCode, message, refusal: details.refusal });
    const cause = details.cause === undefined ? {} : { cause: details.cause };
    super(
      CODES_BY_REFUSAL[refusal] ?? CODES_BY_GRPC_NAME[GRPC_NAMES.get(grpcCode) ?? 'UNKNOWN'],
      outcome,
      refusal === 'TooManyOps' ? `${message} (${OPERATION_LIMITS})` : message,
      cause,
    );

    this.name = 'ClientError';
    this.grpcCode = grpcCode;
    this.refusal = refusal;
    this.hasRefusalCode = details.refusal !== undefined;
    this.etcdName = etcdErrorNameOf(message);
    this.endpoint = details.endpoint;
    this.compactRevision = details.compactRevision;
  }

  /** Name of the gRPC status code, such as `UNAVAILABLE`. An unrecognized code gives `UNKNOWN`. */
  get grpcName(): GrpcCodeName {
    return GRPC_NAMES.get(this.grpcCode) ?? 'UNKNOWN';
  }
}

/**
 * A transient error from a new or replaced member that is still a learner. A client that has only ever reached a
 * learner gets a plain ClientError, and does not retry.
 */
class JoiningError extends ClientError {
  override readonly code: AnyErrorCode = 'unavailable';
}

/** Maps refusals to StoreError codes, so that remote and embedded stores report the same codes. */
const CODES_BY_REFUSAL: Partial<Record<RefusalCode, AnyErrorCode>> = {
  NoRoom: 'busy',
  AnswerTooLarge: 'answer-too-large',
  OutOfBounds: 'out-of-bounds',
  EmptyKey: 'key-empty',
  RequestTooLarge: 'request-too-large',
  Compacted: 'compacted',
  ClusterIdMismatch: 'cluster-changed',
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

const CODES_BY_GRPC_NAME: Readonly<Record<GrpcCodeName, AnyErrorCode>> = {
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

const GRPC_NAMES: ReadonlyMap<number, GrpcCodeName> = new Map(
  Object.entries(GRPC_CODES).map(([name, code]) => [code, name as GrpcCodeName]),
);

/**
 * Creates the error for a failed call. If the call only reads, its outcome is never 'unknown', because it cannot have
 * changed anything.
 */
export function clientError(failure: CallFailure, isRead: boolean, endpoint?: string): ClientError {
  const { grpcCode, message, cause, refusal } = failure;
  const isJoining = failure.expectsVoter === true && refusalOf(failure) === 'NotSupportedForLearner';
  return new (isJoining ? JoiningError : ClientError)(grpcCode, outcomeOf(failure, isRead), message, {
    endpoint,
    cause,
    refusal,
  });
}

/** Returns whether the error is transient, so that a retry may succeed, perhaps at another member. */
export function isTransient(error: ClientError): boolean {
  const { grpcCode, refusal } = error;
  return REFUSALS[refusal].retry === 'soon' || grpcCode === GRPC_CODES.INTERNAL || error instanceof JoiningError;
}

/** Handles the failure of a status request. Some releases of etcd deny that request to all users but root. */
export function ignoreDenialOfEtcd(error: unknown): undefined {
  if (!(error instanceof ClientError) || error.refusal !== 'PermissionDenied' || error.hasRefusalCode) throw error;
}

/** Returns the failure for an HTTP status with which a proxy refuses a request for the size of its body or headers. */
export function tooLargeErrorOf(httpStatus: number): ErrorStatus | undefined {
  if (httpStatus !== 413 && httpStatus !== 431) return undefined;
  const message = `HTTP status ${httpStatus}: the request exceeds the size limit of the server or of a proxy in front of it`;
  return { grpcCode: GRPC_CODES.INVALID_ARGUMENT, message, refusal: 'RequestTooLarge' };
}

/** Makes the error for a request that is invalid and was not sent. */
export function invalidRequest(message: string, cause?: unknown): ClientError {
  return new ClientError(GRPC_CODES.INVALID_ARGUMENT, 'invalid', message, { cause });
}
