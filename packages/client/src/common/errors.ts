/** Makes the errors of failed requests. Each error's `outcome` says whether the request may have been applied. */

import { type ErrorCode, type Outcome, StoreError } from '@quorate/api';
import type { GrpcCodeName } from '@quorate/proto';
import { etcdErrorNameOf } from '@quorate/proto/etcd-errors';
import { type ErrorStatus, refusalOf } from '@quorate/proto/refusal-texts';
import { REFUSALS, type RefusalCode } from '@quorate/proto/refusals';
import { GRPC_CODES } from '@quorate/proto/status';
import { type CallFailure, outcomeOf } from '@quorate/store/common';

export type { CallFailure };

/** A StoreError that has gRPC's fields. */
export interface GrpcError extends StoreError {
  readonly grpcCode: number;
  readonly grpcName: GrpcCodeName;
  readonly refusal: RefusalCode;
  /** Whether the server has sent `refusal`, as Quorate does and etcd does not. */
  readonly hasRefusalCode: boolean;
  /**
   * Whether the error comes from a new or replaced member that is still a learner, and is therefore transient. False
   * for a client that has only ever reached a learner, which does not retry.
   */
  readonly isJoining: boolean;
}

export interface GrpcErrorDetails extends ErrorOptions {
  /** Default: the code that matches the status. */
  readonly code?: ErrorCode | undefined;
  readonly endpoint?: string | undefined;
  readonly compactRevision?: number | undefined;
  readonly refusal?: string | undefined;
  readonly isJoining?: boolean;
}

/** The server cannot name its limit, because etcd's clients recognize the error by its exact text. */
const OPERATION_LIMITS =
  'by default, a server allows 1,024: see QUORATE_TXN_OPERATIONS_MAX; etcd and quorate-etcd allow 128: see --max-txn-ops';

export function grpcError(
  grpcCode: number,
  outcome: Outcome,
  message: string,
  details: GrpcErrorDetails = {},
): GrpcError {
  const { code, cause, endpoint, compactRevision, isJoining = false } = details;
  const refusal = refusalOf({ grpcCode, message, refusal: details.refusal });
  const grpcName = GRPC_NAMES.get(grpcCode) ?? 'UNKNOWN';
  const error = new StoreError(
    code ?? CODES_BY_REFUSAL[refusal] ?? CODES_BY_GRPC_NAME[grpcName],
    outcome,
    refusal === 'TooManyOps' ? `${message} (${OPERATION_LIMITS})` : message,
    cause === undefined ? {} : { cause },
  );

  const etcdName = etcdErrorNameOf(message);
  const hasRefusalCode = details.refusal !== undefined;
  return Object.assign(error, {
    grpcCode,
    grpcName,
    etcdName,
    endpoint,
    compactRevision,
    refusal,
    hasRefusalCode,
    isJoining,
  });
}

export function isGrpcError(error: unknown): error is GrpcError {
  return error instanceof StoreError && error.grpcCode !== undefined;
}

/** Maps refusals to StoreError codes, so that remote and embedded stores report the same codes. */
const CODES_BY_REFUSAL: Partial<Record<RefusalCode, ErrorCode>> = {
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

const CODES_BY_GRPC_NAME: Readonly<Record<GrpcCodeName, ErrorCode>> = {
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
export function clientError(failure: CallFailure, isRead: boolean, endpoint?: string): GrpcError {
  const { grpcCode, message, cause, refusal } = failure;
  const isJoining = failure.expectsVoter === true && refusalOf(failure) === 'NotSupportedForLearner';
  const details = { endpoint, cause, refusal, isJoining, code: isJoining ? 'unavailable' : undefined } as const;
  return grpcError(grpcCode, outcomeOf(failure, isRead), message, details);
}

/** Returns whether the error is transient, so that a retry may succeed, perhaps at another member. */
export function isTransient({ grpcCode, refusal, isJoining }: GrpcError): boolean {
  return REFUSALS[refusal].retry === 'soon' || grpcCode === GRPC_CODES.INTERNAL || isJoining;
}

/** Handles the failure of a status request. Some releases of etcd deny that request to all users but root. */
export function ignoreDenialOfEtcd(error: unknown): undefined {
  if (!isGrpcError(error) || error.refusal !== 'PermissionDenied' || error.hasRefusalCode) throw error;
}

/** Returns the failure for an HTTP status with which a proxy refuses a request for the size of its body or headers. */
export function tooLargeErrorOf(httpStatus: number): ErrorStatus | undefined {
  if (httpStatus !== 413 && httpStatus !== 431) return undefined;
  const message = `HTTP status ${httpStatus}: the request exceeds the size limit of the server or of a proxy in front of it`;
  return { grpcCode: GRPC_CODES.INVALID_ARGUMENT, message, refusal: 'RequestTooLarge' };
}
