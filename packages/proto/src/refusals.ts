/**
 * The code of every error that a member sends, and what a client may conclude from that code. Codes are part of the
 * protocol: never rename one, or change its meaning (docs/internals/decisions/refusal-codes.md).
 */
import type { EtcdErrorName } from './etcd-errors.js';

/** The gRPC trailer, and the header of the JSON gateway, that carries the code. */
export const REFUSAL_TRAILER = 'quorate-refusal';

export interface RefusalTraits {
  /** Whether the request was applied: `rejected` and `invalid` promise that it was not. */
  readonly outcome: 'rejected' | 'invalid' | 'unknown';
  /**
   * When a retry may succeed. A client retries `soon` automatically, and `later` only if the server says how long to
   * wait.
   */
  readonly retry: 'soon' | 'later' | 'never';
  /** Whether the error is specific to this member, so that a retry at another member may succeed. */
  readonly isLocal: boolean;
}

const MEMBER_UNAVAILABLE: RefusalTraits = { outcome: 'rejected', retry: 'soon', isLocal: true };
const BUSY: RefusalTraits = { outcome: 'rejected', retry: 'soon', isLocal: false };
const THROTTLED: RefusalTraits = { outcome: 'rejected', retry: 'later', isLocal: false };
const MISDIRECTED: RefusalTraits = { outcome: 'rejected', retry: 'never', isLocal: true };
const INTERRUPTED: RefusalTraits = { outcome: 'unknown', retry: 'soon', isLocal: true };
const FAILED: RefusalTraits = { outcome: 'unknown', retry: 'never', isLocal: false };
const REJECTED: RefusalTraits = { outcome: 'rejected', retry: 'never', isLocal: false };
const INVALID: RefusalTraits = { outcome: 'invalid', retry: 'never', isLocal: false };

export type RefusalCode =
  | EtcdErrorName
  /** The member had no capacity for the request, connection or watch. */
  | 'NoRoom'
  | 'Starting'
  | 'RateLimited'
  | 'LoginThrottled'
  /** The store does not know the session in the write's request id. */
  | 'SessionLost'
  /** The server lacks the method, or does not accept request ids. */
  | 'Unimplemented'
  /** The request uses an extension that needs a later cluster version. */
  | 'NeedsUpgrade'
  /** etcd's gateway does not know a field of the request. */
  | 'UnknownField'
  /** The write was applied, but its response cannot be sent. */
  | 'AnswerTooLarge'
  /** An increment would exceed its bound. */
  | 'OutOfBounds'
  // Generic codes for all errors that clients need not distinguish.
  | 'Interrupted'
  | 'Failed'
  | 'Rejected'
  | 'Invalid';

export const REFUSALS: Readonly<Record<RefusalCode, RefusalTraits>> = {
  NoRoom: MEMBER_UNAVAILABLE,
  Starting: MEMBER_UNAVAILABLE,
  RateLimited: THROTTLED,
  LoginThrottled: THROTTLED,
  SessionLost: REJECTED,
  Unimplemented: INVALID,
  NeedsUpgrade: INVALID,
  UnknownField: INVALID,
  AnswerTooLarge: FAILED,
  OutOfBounds: REJECTED,
  Interrupted: INTERRUPTED,
  Failed: FAILED,
  Rejected: REJECTED,
  Invalid: INVALID,

  // etcd's errors.
  NoLeader: MEMBER_UNAVAILABLE,
  TooManyRequests: BUSY,
  NotSupportedForLearner: MISDIRECTED,
  LeaderChanged: INTERRUPTED,
  Stopped: INTERRUPTED,
  Timeout: INTERRUPTED,
  TimeoutDueToLeaderFail: INTERRUPTED,
  TimeoutDueToConnectionLost: INTERRUPTED,
  TimeoutWaitAppliedIndex: INTERRUPTED,
  WatchCanceled: FAILED,
  RequestCanceled: FAILED,
  DeadlineExceeded: FAILED,
  LeaderTransferTimeout: FAILED,
  SessionExpired: FAILED,
  NoSpace: REJECTED,
  LeaseNotFound: REJECTED,
  MemberNotFound: REJECTED,
  LeaseExists: REJECTED,
  MemberExists: REJECTED,
  PeerUrlExists: REJECTED,
  MemberNotLearner: REJECTED,
  LearnerNotReady: REJECTED,
  TooManyLearners: REJECTED,
  ClusterIdMismatch: REJECTED,
  RootUserNotExist: REJECTED,
  RootRoleNotExist: REJECTED,
  UserAlreadyExists: REJECTED,
  UserNotFound: REJECTED,
  RoleAlreadyExists: REJECTED,
  RoleNotFound: REJECTED,
  RoleNotGranted: REJECTED,
  PermissionNotGranted: REJECTED,
  AuthNotEnabled: REJECTED,
  NotLeader: REJECTED,
  NotCapable: REJECTED,
  BadLeaderTransferee: REJECTED,
  ClusterVersionUnavailable: REJECTED,
  DowngradeInProcess: REJECTED,
  NoInflightDowngrade: REJECTED,
  PermissionDenied: REJECTED,
  InvalidAuthToken: REJECTED,
  Corrupt: REJECTED,
  Unhealthy: REJECTED,
  MemberNotEnoughStarted: REJECTED,
  NoPasswordUser: REJECTED,
  ElectionNotLeader: REJECTED,
  ElectionNoLeader: REJECTED,
  MissingElectionLeader: REJECTED,
  EmptyKey: INVALID,
  KeyNotFound: INVALID,
  ValueProvided: INVALID,
  LeaseProvided: INVALID,
  TooManyOps: INVALID,
  DuplicateKey: INVALID,
  InvalidClientApiVersion: INVALID,
  InvalidSortOption: INVALID,
  MemberBadUrls: INVALID,
  RequestTooLarge: INVALID,
  UserEmpty: INVALID,
  RoleEmpty: INVALID,
  AuthFailed: INVALID,
  PermissionNotGiven: INVALID,
  InvalidAuthManagement: INVALID,
  AuthOldRevision: INVALID,
  WrongDowngradeVersionFormat: INVALID,
  InvalidDowngradeTargetVersion: INVALID,
  Compacted: INVALID,
  FutureRevision: INVALID,
  LeaseTtlTooLarge: INVALID,
  RangeStreamSortUnsupported: INVALID,
  RangeStreamFilterUnsupported: INVALID,
};

/** Returns whether a new auth token may fix the error. */
export function needsNewToken(code: RefusalCode | undefined): boolean {
  return code === 'InvalidAuthToken' || code === 'AuthOldRevision' || code === 'UserEmpty';
}

/** Returns the milliseconds that a `retry-after` header asks for. Members send whole seconds, and at least one. */
export function retryAfterMsOf(header: string | null | undefined): number | undefined {
  return /^[1-9]\d{0,4}$/.test(header ?? '') ? Number(header) * 1000 : undefined;
}
