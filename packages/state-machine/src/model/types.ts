/**
 * The store's data types: operations (requests), commands (operations as the log carries them), responses and events.
 * Operations and fields mean what they mean in etcd v3 (docs/internals/etcd-contract.md).
 *
 * Keys are latin1 strings with one char per byte: compact, hashable, and `<` compares their bytes.
 */
import type { CounterBounds } from '@quorate/proto/counter-bounds';
import type { RequestId } from '@quorate/proto/request-ids';
import type { Computation, UpdateRefusal } from '@quorate/proto/updates';
import type { AuthErrorCode, AuthOperation, Author } from './auth-types.js';

export type { RequestId };

export type Key = string;

/** Lease ids are positive int64 and do not fit into a number. 0n means "no lease". */
export type LeaseId = bigint;

export const NO_LEASE: LeaseId = 0n;

const NO_VALUE: Uint8Array = new Uint8Array(0);

/** One key at one revision. */
export interface KeyValue {
  readonly key: Key;
  /** The value, as a view into the store's memory. Never modify it. */
  readonly value: Uint8Array;
  /** Revision of the put that created the key, or created it again after a delete. */
  readonly createRevision: number;
  /** Revision of the last change. */
  readonly modRevision: number;
  /** Number of times the key has been written, starting at 1 when it is created. */
  readonly version: number;
  readonly lease: LeaseId;
}

/** Builds the KeyValue that a delete event reports [E21]. */
export function deletedKeyValue(key: Key, modRevision: number): KeyValue {
  return { key, value: NO_VALUE, createRevision: 0, modRevision, version: 0, lease: NO_LEASE };
}

/** The keys in [key, rangeEnd), or just `key` if `rangeEnd` is undefined. A `rangeEnd` of '\0' means no upper bound. */
export interface KeyRange {
  readonly key: Key;
  readonly rangeEnd: Key | undefined;
}

/** Extends a put with a computed value or a TTL. Requires cluster version 3. */
export interface PutUpdate {
  /**
   * How to compute the new value from the key's current value and the operation's `value`. If set, an existing key
   * keeps its lease. If undefined, `value` is stored as is.
   */
  readonly computation: Computation | undefined;
  /**
   * The key's TTL in milliseconds, or 0 for none. The store implements the TTL with a lease for this key alone. If the
   * key already has such a lease, the store renews it. Otherwise the store grants one, taking the id from the
   * operation's `lease` field.
   *
   * A computed put (`computation`) on an existing key ignores this TTL, and the key keeps its deadline.
   */
  readonly ttlMs: number;
  /**
   * Makes the put a check of a rate limit with this many slots. `key` is then the limit's prefix, and the put writes a
   * free slot below it, if there is one. Requires a TTL, no `computation`, and cluster version 5.
   */
  readonly slots?: number | undefined;
  /**
   * Makes the put a check of the token bucket at `key`, which holds this many tokens and refills in `ttlMs`. Requires a
   * TTL, neither `computation` nor `slots`, and cluster version 7.
   */
  readonly tokens?: number | undefined;
  /**
   * The values that an increment may store. Any other result fails the whole command as `out-of-bounds`. Requires
   * cluster version 9.
   */
  readonly bounds?: CounterBounds | undefined;
}

/** Whether a put with this update checks a rate limit. */
export function isRateLimitCheck(update: PutUpdate | undefined): boolean {
  return update !== undefined && (update.slots !== undefined || update.tokens !== undefined);
}

export interface PutOperation {
  readonly kind: 'put';
  readonly key: Key;
  readonly value: Uint8Array;
  readonly lease: LeaseId;
  /** Whether the response includes the key's previous value. */
  readonly returnPrevious: boolean;
  /** Keep the present value: `value` must be empty and the key must exist. */
  readonly ignoreValue: boolean;
  /** Keep the present lease: `lease` must be 0n and the key must exist. */
  readonly ignoreLease: boolean;
  /** A computed value or a TTL for this put. Cannot be combined with `ignoreValue` or `ignoreLease`. */
  readonly update?: PutUpdate | undefined;
}

export function putOf(key: Key, value: Uint8Array, options: Partial<PutOperation> = {}): PutOperation {
  return {
    kind: 'put',
    key,
    value,
    lease: NO_LEASE,
    returnPrevious: false,
    ignoreValue: false,
    ignoreLease: false,
    ...options,
  };
}

export interface DeleteOperation extends KeyRange {
  readonly kind: 'delete';
  readonly returnPrevious: boolean;
}

export type SortOrder = 'none' | 'ascending' | 'descending';
export type SortTarget = 'key' | 'version' | 'create' | 'mod' | 'value';

export interface RangeOperation extends KeyRange {
  readonly kind: 'range';
  /** Maximum number of keys; 0 is no limit. */
  readonly limit: number;
  /** Revision to read at; 0 or less is the latest. */
  readonly revision: number;
  readonly sortOrder: SortOrder;
  readonly sortTarget: SortTarget;
  readonly keysOnly: boolean;
  readonly countOnly: boolean;
  /** Filters on the keys' modification and creation revisions. A value of 0 means no bound. */
  readonly minModRevision: number;
  readonly maxModRevision: number;
  readonly minCreateRevision: number;
  readonly maxCreateRevision: number;
  /**
   * Exclusion prefixes: `key` + X is omitted if PREFIX + X exists for any of them. The log cannot encode this
   * filter. @internal
   */
  readonly unlessUnder?: readonly Key[];
}

export function rangeOf(key: Key, rangeEnd: Key | undefined, options: Partial<RangeOperation> = {}): RangeOperation {
  return {
    kind: 'range',
    key,
    rangeEnd,
    limit: 0,
    revision: 0,
    sortOrder: 'none',
    sortTarget: 'key',
    keysOnly: false,
    countOnly: false,
    minModRevision: 0,
    maxModRevision: 0,
    minCreateRevision: 0,
    maxCreateRevision: 0,
    ...options,
  };
}

export type CompareResult = 'equal' | 'greater' | 'less' | 'not-equal';

/**
 * A condition of a transaction, which compares one field of every key in the range with an operand. The operand is a
 * number for `version`, `create` and `mod`, bytes for `value`, and a lease id for `lease`.
 */
export type Compare = KeyRange & { readonly result: CompareResult } & (
    | { readonly target: 'version' | 'create' | 'mod'; readonly operand: number }
    | { readonly target: 'value'; readonly operand: Uint8Array }
    | { readonly target: 'lease'; readonly operand: LeaseId }
  );

export interface TxnOperation {
  readonly kind: 'txn';
  readonly compares: readonly Compare[];
  readonly success: readonly Operation[];
  readonly failure: readonly Operation[];
  /**
   * Lets the write bypass the `no-space` alarm; the leader bounds such writes. Has effect only in the outermost
   * transaction. Requires cluster version 5.
   */
  readonly useReserve?: true;
}

/** Makes revisions below `revision` unreadable. */
export interface CompactOperation {
  readonly kind: 'compact';
  readonly revision: number;
}

/**
 * Raises the store's revision above the given one, and marks all earlier history as compacted. Requires cluster
 * version 2.
 *
 * Use this operation when a new cluster replaces an old one. Clients may have seen revisions in the old cluster that
 * the new cluster has not reached.
 */
export interface RaiseRevisionOperation {
  readonly kind: 'raise-revision';
  readonly revision: number;
}

export type Operation = PutOperation | DeleteOperation | RangeOperation | TxnOperation;

/**
 * Grants a lease. Lease deadlines use cluster time, which is a replicated monotonic clock. Only the timestamps in
 * commands move this clock, so a leader change neither extends nor shortens a lease.
 */
export interface LeaseGrantOperation {
  readonly kind: 'lease-grant';
  /**
   * The lease's id, which is never 0. If the client does not choose an id, the server picks a random one before
   * proposing the operation.
   */
  readonly lease: LeaseId;
  readonly ttlSeconds: number;
  /** As in TxnOperation. */
  readonly useReserve?: true;
  /** Cluster time in milliseconds, set by the leader when it proposes the operation: see stampTime(). */
  readonly timeMs: number;
}

/** Restarts a lease's time to live at `timeMs`. */
export interface LeaseRenewOperation {
  readonly kind: 'lease-renew';
  readonly lease: LeaseId;
  readonly timeMs: number;
}

/** Revokes a lease and deletes its keys in sorted order, all in one revision [E28]. */
export interface LeaseRevokeOperation {
  readonly kind: 'lease-revoke';
  readonly lease: LeaseId;
}

/**
 * Expires the listed leases, except those whose deadline is after `timeMs`. A listed lease may have been renewed just
 * before, for example. Each expired lease has its keys deleted in a revision of its own. With an empty list, the
 * operation only advances cluster time.
 *
 * From cluster version 4 on, a listed lease that was created for a key's TTL also ends if it has no key left.
 */
export interface LeaseExpireOperation {
  readonly kind: 'lease-expire';
  readonly leases: readonly LeaseId[];
  readonly timeMs: number;
  /**
   * A wall-clock update, which takes effect before the leases expire. Only the leader sets this field, from cluster
   * version 5 on.
   */
  readonly date?: DateMark | undefined;
}

/** Relates cluster time to wall-clock time, so that the TTLs of keys also run while cluster time is stopped. */
export interface DateMark {
  /** Wall-clock time in milliseconds since 1970, minus the cluster time at that moment. 0 if unknown. */
  readonly epochMs: number;
  /**
   * Milliseconds that have passed while cluster time was stopped, as in an outage. Every key with a TTL loses that much
   * time.
   */
  readonly skippedMs: number;
}

export type LeaseOperation = LeaseGrantOperation | LeaseRenewOperation | LeaseRevokeOperation | LeaseExpireOperation;

export type AlarmKind = 'no-space' | 'corrupt';

/**
 * Raises or clears an alarm. While `no-space` is raised, the store rejects puts, transactions that contain a put, and
 * new leases [E38].
 */
export interface AlarmOperation {
  readonly kind: 'alarm';
  readonly action: 'activate' | 'deactivate';
  readonly alarm: AlarmKind;
  readonly member: number;
}

export interface Alarm {
  readonly member: number;
  readonly alarm: AlarmKind;
}

/**
 * Limits on key size, value size and key count. Each command carries its limits, so that all members reject the same
 * commands.
 */
export interface WriteLimits {
  readonly keyBytesMax: number;
  readonly valueBytesMax: number;
  /** Maximum number of keys in the store: a put that would create one more is refused. */
  readonly keysMax: number;
}

/** An entry of the log, decoded. */
export interface Command {
  readonly operation:
    | PutOperation
    | DeleteOperation
    | TxnOperation
    | CompactOperation
    | RaiseRevisionOperation
    | LeaseOperation
    | AlarmOperation
    | AuthOperation;
  /** Limits to enforce for this command. If undefined, only the store's built-in limits apply. */
  readonly limits: WriteLimits | undefined;
  /**
   * The user whose permissions are checked. While authentication is enabled, a command without an author is rejected.
   */
  readonly author?: Author | undefined;
  /**
   * Cluster time in milliseconds, as in LeaseGrantOperation. Present only if the operation contains a put with a TTL.
   */
  readonly timeMs?: number | undefined;
  /** The request id, which makes the store apply the command only once (write/sessions.ts). @internal */
  readonly requestId?: RequestId | undefined;
}

export interface PutResponse {
  readonly kind: 'put';
  readonly revision: number;
  readonly previous: KeyValue | undefined;
  /**
   * The new value, if the store computed it. For a check of a rate limit: the calls left, or the negated milliseconds
   * to wait.
   */
  readonly value?: Uint8Array | undefined;
}

export interface DeleteResponse {
  readonly kind: 'delete';
  readonly revision: number;
  readonly deleted: number;
  readonly previous: readonly KeyValue[];
}

export interface RangeResponse {
  readonly kind: 'range';
  /** The store's current revision, even if the request read an earlier one. */
  readonly revision: number;
  readonly keyValues: readonly KeyValue[];
  /** True if the range has more keys than the request's `limit`. */
  readonly more: boolean;
  /** Total number of keys in the range, regardless of the request's `limit`. */
  readonly count: number;
}

export interface TxnResponse {
  readonly kind: 'txn';
  readonly revision: number;
  readonly succeeded: boolean;
  readonly responses: readonly Response[];
}

export interface CompactResponse {
  readonly kind: 'compact';
  readonly revision: number;
}

/** The response to a grant or a renewal. */
export interface LeaseResponse {
  readonly kind: 'lease';
  readonly revision: number;
  readonly lease: LeaseId;
  readonly ttlSeconds: number;
}

/** The response to a revocation or an expiry. */
export interface LeaseEndResponse {
  readonly kind: 'lease-end';
  readonly revision: number;
  readonly ended: readonly LeaseId[];
}

export interface AlarmResponse {
  readonly kind: 'alarm';
  readonly revision: number;
  /** The alarms that the request raised or cleared. */
  readonly alarms: readonly Alarm[];
}

/** The response to a change of users and roles. */
export interface AuthResponse {
  readonly kind: 'auth';
  readonly revision: number;
}

export interface LeaseInfo {
  readonly lease: LeaseId;
  readonly ttlSeconds: number;
  /**
   * Exact TTL in milliseconds, set only on a lease created by a put with a TTL. `ttlSeconds` is this value rounded up.
   */
  readonly ttlMs?: number;
  /** End of the lease, in milliseconds of cluster time. */
  readonly deadlineMs: number;
  /**
   * The user who asked for the lease. Set from cluster version 4 on, and never on a lease created by a put with a TTL.
   */
  readonly user?: string;
}

/** The response to a rejected command. Every member computes the same error, and the command has no effect. */
export interface ErrorResponse {
  readonly kind: 'error';
  readonly code: StoreErrorCode;
  /** With `out-of-bounds`, the number of bounded increments before the refused one, in all branches of the command. */
  readonly position?: number;
  /**
   * Set if the error is recorded under the command's request id, so that no other attempt at this write is ever
   * applied. @internal
   */
  readonly isFinal?: true;
}

export type StoreErrorCode =
  /** A put operation sets `ignoreValue` or `ignoreLease`, but the key does not exist. */
  | 'key-not-found'
  | 'key-empty'
  | 'value-provided'
  | 'lease-provided'
  | 'lease-not-found'
  | 'lease-exists'
  | 'lease-ttl-too-large'
  /** The `no-space` alarm is active, LEASES_MAX is reached, or rate limits have used up their share of the quota. */
  | 'no-space'
  /** The `corrupt` alarm is active. */
  | 'corrupt'
  | 'compacted'
  | 'future-revision'
  | 'duplicate-key'
  | 'too-many-operations'
  /** The command exceeds one of its WriteLimits. */
  | 'key-too-long'
  | 'value-too-long'
  | 'too-many-keys'
  /** The log entry holds no valid command. */
  | 'no-command'
  /**
   * The store does not know the request id's session or sequence number. This attempt was not applied, but an earlier
   * one may have been.
   */
  | 'session-lost'
  /** An earlier attempt was applied, and its response was too large to keep. */
  | 'result-not-kept'
  /** An increment would exceed its bounds. */
  | 'out-of-bounds'
  | UpdateRefusal
  | AuthErrorCode;

export type Response =
  | PutResponse
  | DeleteResponse
  | RangeResponse
  | TxnResponse
  | CompactResponse
  | LeaseResponse
  | LeaseEndResponse
  | AlarmResponse
  | AuthResponse
  | ErrorResponse;

/** One change of one key. */
export interface StoreEvent {
  readonly type: 'put' | 'delete';
  /** For a delete event, only `key` and `modRevision` are set. */
  readonly keyValue: KeyValue;
  readonly previous: KeyValue | undefined;
}

/** Looks up the keys attached to leases. Renewing or revoking a lease requires write permission on all its keys. */
export interface LeaseKeys {
  /** Returns the lease's keys. May omit the keys of any range for which `isSkipped` returns true. */
  keysOf(lease: LeaseId, isSkipped?: (range: KeyRange) => boolean): Iterable<Key>;
  /**
   * Returns a range that covers all of the lease's keys and possibly other keys, or undefined if the lease has no keys.
   */
  span(lease: LeaseId): KeyRange | undefined;
  ids(): Iterable<LeaseId>;
  keysVersionOf?(lease: LeaseId): LeaseKeysVersion;
  /**
   * Number of lazy range deletions so far. They detach their keys later, so a LeaseKeysVersion does not reflect them at
   * once.
   */
  lazyDeletions?(): number;
}

/**
 * A cache validator: a lease's keys are unchanged while this object's identity and its `changes` counter are unchanged.
 */
export interface LeaseKeysVersion {
  readonly changes: number;
}

/** Whether an operation may bypass the `no-space` alarm. */
export function usesReserve(operation: Command['operation']): boolean {
  return (operation.kind === 'txn' || operation.kind === 'lease-grant') && operation.useReserve === true;
}
