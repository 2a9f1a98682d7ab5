/** Translates errors of the member and its store into etcd's errors [E44]. */

import type { MemberErrorCode } from '@quorate/member/serving';
import { isMemberError } from '@quorate/member/serving';
import { ETCD_ERRORS, type EtcdErrorName, GRPC_CODES, MessageTooLargeError } from '@quorate/proto';
import { outOfBoundsMessage } from '@quorate/proto/counter-bounds';
import { refusalOfInvalid } from '@quorate/proto/refusal-texts';
import type { RefusalCode } from '@quorate/proto/refusals';
import { UPDATE_REFUSALS, type UpdateRefusal } from '@quorate/proto/updates';
import type { StoreErrorCode } from '@quorate/state-machine';
import type { Reply, RpcFailure } from './service.js';

const FAILURES: Readonly<Record<EtcdErrorName, RpcFailure>> = Object.fromEntries(
  Object.entries(ETCD_ERRORS).map(([name, { grpcCode, text }]) => [
    name,
    { code: grpcCode, refusal: name, message: text },
  ]),
) as Record<EtcdErrorName, RpcFailure>;

export function etcdFailure(name: EtcdErrorName): RpcFailure {
  return FAILURES[name];
}

/** The error for a call whose handler has thrown. It hides the cause, which belongs in the member's log. */
export const INTERNAL: RpcFailure = { code: GRPC_CODES.INTERNAL, refusal: 'Failed', message: 'internal error' };

type ExtensionErrorCode = UpdateRefusal | 'out-of-bounds' | 'session-lost' | 'result-not-kept';

const STORE_ERRORS: Readonly<Record<Exclude<StoreErrorCode, ExtensionErrorCode>, EtcdErrorName>> = {
  'key-not-found': 'KeyNotFound',
  'key-empty': 'EmptyKey',
  'value-provided': 'ValueProvided',
  'lease-provided': 'LeaseProvided',
  'lease-not-found': 'LeaseNotFound',
  'lease-exists': 'LeaseExists',
  'lease-ttl-too-large': 'LeaseTtlTooLarge',
  'no-space': 'NoSpace',
  corrupt: 'Corrupt',
  compacted: 'Compacted',
  'future-revision': 'FutureRevision',
  'duplicate-key': 'DuplicateKey',
  'too-many-operations': 'TooManyOps',
  // etcd clients never get the next three errors, because only the HTTP API at /key enforces these limits.
  'key-too-long': 'RequestTooLarge',
  'value-too-long': 'RequestTooLarge',
  'too-many-keys': 'NoSpace',
  // This member does not recognize the log command. A member that runs a different version must have proposed the
  // command.
  'no-command': 'NotCapable',
  'user-empty': 'UserEmpty',
  'role-empty': 'RoleEmpty',
  'auth-invalid': 'InvalidAuthManagement',
  'auth-old': 'AuthOldRevision',
  'root-user-missing': 'RootUserNotExist',
  'root-role-missing': 'RootRoleNotExist',
  'user-exists': 'UserAlreadyExists',
  'user-not-found': 'UserNotFound',
  'role-exists': 'RoleAlreadyExists',
  'role-not-found': 'RoleNotFound',
  'role-not-granted': 'RoleNotGranted',
  'permission-not-granted': 'PermissionNotGranted',
  'permission-denied': 'PermissionDenied',
};

/**
 * Maps a store error to an etcd error. The errors of increments, merges and request ids have no etcd equivalent.
 * `position` is as in ErrorResponse.
 */
export function storeFailure(code: StoreErrorCode, position: number = 0): RpcFailure {
  if (code === 'out-of-bounds') {
    const message = `etcdserver: ${outOfBoundsMessage(position)}`;
    return { code: GRPC_CODES.FAILED_PRECONDITION, refusal: 'OutOfBounds', message };
  }
  if (code === 'not-a-number' || code === 'not-json') return invalidArgument(UPDATE_REFUSALS[code]);
  if (code === 'session-lost') {
    return { code: GRPC_CODES.FAILED_PRECONDITION, refusal: 'SessionLost', message: 'etcdserver: session lost' };
  }
  if (code === 'result-not-kept') {
    return memberFailure({
      code: 'answer-too-large',
      message: 'applied, but its answer has not been kept: it is too large',
    });
  }
  return FAILURES[STORE_ERRORS[code]];
}

/** An InvalidArgument error for requests that use a Quorate extension. */
export function invalidArgument(reason: string, refusal: RefusalCode = 'Invalid'): RpcFailure {
  return { code: GRPC_CODES.INVALID_ARGUMENT, refusal, message: `etcdserver: ${reason}` };
}

/**
 * Maps member errors to etcd errors. `answer-too-large` has no entry, because etcd leaves that error to its gRPC layer.
 */
const MEMBER_ERRORS: Readonly<Record<Exclude<MemberErrorCode, StoreErrorCode | 'answer-too-large'>, EtcdErrorName>> = {
  'no-leader': 'NoLeader',
  'not-leader': 'NotLeader',
  'outcome-unknown': 'TimeoutDueToLeaderFail',
  timeout: 'Timeout',
  cancelled: 'RequestCanceled',
  busy: 'TooManyRequests',
  stopped: 'Stopped',
  removed: 'Stopped',
  disk: 'Stopped',
  'data-folder': 'Stopped',
  'not-opened': 'Stopped',
  'request-too-large': 'RequestTooLarge',
  'member-not-found': 'MemberNotFound',
  'member-not-caught-up': 'LearnerNotReady',
  'not-a-learner': 'MemberNotLearner',
  'too-many-learners': 'TooManyLearners',
  'member-exists': 'PeerUrlExists',
  'not-enough-started': 'MemberNotEnoughStarted',
  unhealthy: 'Unhealthy',
  'bad-transferee': 'BadLeaderTransferee',
  // Example causes of `configuration-refused`: no running member can take over as leader, or a membership change
  // conflicts with the current membership.
  'configuration-refused': 'Unhealthy',
  // Report an invalid argument as a bad member URL. That is accurate, because the calls that use this table can reject
  // no argument other than a peer URL.
  'invalid-argument': 'MemberBadUrls',
};

const ETCD_NAMES: Readonly<Record<Exclude<MemberErrorCode, 'answer-too-large' | 'out-of-bounds'>, EtcdErrorName>> = {
  ...STORE_ERRORS,
  ...MEMBER_ERRORS,
};

/**
 * HTTP status for a response that is too large. The gateway would normally send 429, but HTTP clients retry on 429 and
 * could repeat a write that was already applied.
 */
const CONTENT_TOO_LARGE = 413;

/** The error for a request that the member could not carry out. */
export function memberFailure({
  code,
  message,
}: {
  readonly code: MemberErrorCode;
  readonly message: string;
}): RpcFailure {
  if (code === 'out-of-bounds') return storeFailure(code);
  return code === 'answer-too-large'
    ? {
        code: GRPC_CODES.RESOURCE_EXHAUSTED,
        refusal: 'AnswerTooLarge',
        message: `etcdserver: ${message}`,
        httpStatus: CONTENT_TOO_LARGE,
      }
    : FAILURES[ETCD_NAMES[code]];
}

/**
 * Like memberFailure(), but for writes. If a write uses a Quorate extension that the cluster version does not support
 * yet, the error is InvalidArgument. That error lets the client fall back to emulating the extension.
 */
export function writeFailure(failure: { readonly code: MemberErrorCode; readonly message: string }): RpcFailure {
  return failure.code === 'configuration-refused'
    ? invalidArgument(failure.message, refusalOfInvalid(failure.message))
    : memberFailure(failure);
}

/** Like memberFailure(), but accepts any thrown value. Unexpected errors become INTERNAL. */
export function errorFailure(error: unknown): RpcFailure {
  if (isMemberError(error)) return memberFailure(error);
  return { code: GRPC_CODES.INTERNAL, refusal: 'Failed', message: String(error) };
}

/**
 * Fails a call whose response could not be encoded. If the response was too large, the client gets the same error as
 * from grpc-go. Any other encoding error is a bug and is rethrown.
 */
export function encodingFailed(error: unknown, call: Pick<Reply<never>, 'fail'>): void {
  if (!(error instanceof MessageTooLargeError)) {
    call.fail(INTERNAL);
    throw error;
  }
  call.fail(messageTooLarge(error.length, error.lengthMax));
}

export function messageTooLarge(bytes: number, bytesMax: number): RpcFailure {
  const message = `grpc: trying to send message larger than max (${bytes} vs. ${bytesMax})`;
  return { code: GRPC_CODES.RESOURCE_EXHAUSTED, refusal: 'Failed', message };
}

/** The code `NoLeader` tells clients of every release that nothing was executed, and that another member may help. */
export const REMOVED: RpcFailure = {
  code: GRPC_CODES.UNAVAILABLE,
  refusal: 'NoLeader',
  message: 'this member was removed from the cluster',
};

export const STARTING: RpcFailure = {
  code: GRPC_CODES.UNAVAILABLE,
  refusal: 'Starting',
  message: 'this member is starting',
};
