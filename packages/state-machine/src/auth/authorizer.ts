/**
 * Authorization. All permission checks are in this file.
 *
 * The member that receives a request checks it in order to reject it early. The state machine checks each command again
 * on apply, so all members reach the same decision even if a permission was revoked in between. Only that second check
 * visits all keys of a large lease, because the apply loop counts its work and yields.
 *
 * The check covers the parsed request, including all branches of nested transactions. docs/operating/users.md lists the
 * permissions for each call.
 */
import { unreachable } from '../bytes/bytes.js';
import { KeyRanges, keyRangeOf, prefixInterval } from '../keyspace/key-ranges.js';
import { slotRange } from '../keyspace/rate-limit-slots.js';
import {
  type AuthErrorCode,
  type Author,
  type AuthState,
  type Permission,
  ROOT,
  SYSTEM,
  type User,
} from '../model/auth-types.js';
import { SINCE } from '../model/features.js';
import {
  type Command,
  isRateLimitCheck,
  type KeyRange,
  type LeaseId,
  type LeaseKeys,
  type Operation,
  type RangeOperation,
} from '../model/types.js';
import { type ClusterPermission, clusterPermissionOf } from './cluster-permissions.js';
import { COSTLY_CHECK_CHARS, LeaseCheckCache } from './lease-check-cache.js';
import { everyOwningRange, hasOnlyMarkers, inheritingPrefixesAt, mayHaveMarkers } from './recipe-keys.js';
import { type RoleRanges, RoleUnionCache } from './unions.js';

/** A request that needs authorization but is not a store operation. */
export type OtherAccessRequest =
  /** Requires an authenticated user, but no particular permission. */
  | { readonly kind: 'user' }
  | { readonly kind: 'root' }
  | { readonly kind: ClusterPermission }
  | ({ readonly kind: 'watch' } & KeyRange)
  /** A request to list the keys attached to a lease. */
  | { readonly kind: 'lease-keys'; readonly lease: LeaseId }
  | { readonly kind: 'list-leases' }
  | { readonly kind: 'show-user'; readonly user: string }
  | { readonly kind: 'show-role'; readonly role: string };

export type AccessRequest = Command['operation'] | RangeOperation | OtherAccessRequest;

interface Ranges<Set = RoleRanges> {
  readonly read: Set;
  readonly write: Set;
}

/** The kinds of request that require the `root` role, regardless of the user's key permissions. */
const ROOT_ONLY_KINDS: ReadonlySet<AccessRequest['kind']> = new Set([
  'compact',
  'raise-revision',
  'alarm',
  'auth',
  'root',
  'show-user',
  'show-role',
]);

function checkRootRole(user: User | undefined): AuthErrorCode | undefined {
  if (user === undefined) return 'user-not-found';
  return user.roles.includes(ROOT) ? undefined : 'permission-denied';
}

export class Authorizer {
  readonly #state: AuthState;
  readonly #leases: LeaseKeys;
  readonly #clusterVersion: () => number;
  /** Cache of each user's readable and writable ranges, filled on the user's first request. */
  readonly #rangesByUser = new Map<string, Ranges>();
  readonly #rangesByRole = new Map<string, Ranges<KeyRanges>>();
  readonly #unions = new RoleUnionCache();
  readonly #leaseChecks = new LeaseCheckCache(() => this.#leases.lazyDeletions?.() ?? 0);
  /**
   * The result that the current check assumes for a lease once it has used up `#charsLeft`, its budget of key
   * characters.
   */
  #resultIfCostly: 'allowed' | 'denied' | undefined;
  #charsLeft = 0;

  constructor(state: AuthState, leases: LeaseKeys, clusterVersion: () => number) {
    this.#state = state;
    this.#leases = leases;
    this.#clusterVersion = clusterVersion;
  }

  /**
   * Returns an error code if the request is denied, or undefined if it is allowed. `author` is undefined for an
   * anonymous caller. `ifCostly` is the result to assume for a lease whose check would take long, for callers that
   * leave the decision to the check on apply.
   */
  refusalOf(
    author: Author | undefined,
    request: AccessRequest,
    ifCostly?: 'allowed' | 'denied',
  ): AuthErrorCode | undefined {
    const state = this.#state;
    // Lease expiry is always allowed, because only cluster members can propose it. An expiry may also already be in
    // flight at the moment when authentication is turned on.
    if (!state.isEnabled || author === SYSTEM || request.kind === 'lease-expire') return undefined;
    if (author === undefined || author.user === '') return 'user-empty';

    const user = state.users.get(author.user);
    if (request.kind === 'backup' || request.kind === 'monitor') {
      const isGranted = user && this.#permissionsOf(user).some((one) => clusterPermissionOf(one) === request.kind);
      return isGranted ? undefined : checkRootRole(user);
    }
    if (ROOT_ONLY_KINDS.has(request.kind)) {
      const isOwn =
        (request.kind === 'show-user' && author.user === request.user) ||
        (request.kind === 'show-role' && user?.roles.includes(request.role) === true);
      return isOwn ? undefined : checkRootRole(user);
    }

    if (author.revision < state.revision) return 'auth-old';
    if (user === undefined) return 'permission-denied';

    this.#resultIfCostly = ifCostly;
    this.#charsLeft = ifCostly === undefined ? Number.POSITIVE_INFINITY : COSTLY_CHECK_CHARS;
    return user.roles.includes(ROOT) || this.#hasKeyPermissions(this.#rangesOf(user), request)
      ? undefined
      : 'permission-denied';
  }

  /**
   * Returns the keys that the author may read, or undefined for all. Idempotency markers (`once`) inherit no permission
   * here.
   */
  readableBy(author: Author | undefined): KeyRanges | undefined {
    if (!this.#state.isEnabled || author === SYSTEM) return undefined;
    const readable = new KeyRanges();
    const user = author && this.#state.users.get(author.user);
    if (user === undefined || this.refusalOf(author, { kind: 'user' }) !== undefined) return readable;
    if (user.roles.includes(ROOT)) return undefined;
    const prefixes = this.#inheritsPermissions ? inheritingPrefixesAt(this.#clusterVersion()) : [];
    for (const read of this.#rangesOf(user).read) {
      readable.addAll(read);
      for (const prefix of prefixes) readable.addPrefixed(prefix, read);
    }
    return readable;
  }

  #hasKeyPermissions(ranges: Ranges, request: AccessRequest): boolean {
    switch (request.kind) {
      case 'put':
      case 'delete':
      case 'txn':
      case 'range':
        return this.#isOperationAllowed(ranges, request);
      case 'watch':
        return this.#covers(ranges.read, request);
      case 'lease-grant':
      case 'user':
        return true;
      case 'lease-renew':
      case 'lease-revoke':
        return this.#coversLease(ranges.write, request.lease);
      case 'lease-keys':
        return this.#coversLease(ranges.read, request.lease);
      case 'list-leases':
        for (const lease of this.#leases.ids()) if (!this.#coversLease(ranges.read, lease)) return false;
        return true;
      case 'compact':
      case 'raise-revision':
      case 'alarm':
      case 'auth':
      case 'root':
      case 'backup':
      case 'monitor':
      case 'show-user':
      case 'show-role':
      case 'lease-expire':
        return false;
      default:
        return unreachable(request);
    }
  }

  /**
   * `checked` lists the lease attachments that the enclosing transaction has already authorized, so that its puts check
   * each lease once.
   */
  #isOperationAllowed(ranges: Ranges, operation: Operation, checked?: Set<string>): boolean {
    switch (operation.kind) {
      case 'put': {
        const { key, lease, returnPrevious, update } = operation;
        const at = update?.slots === undefined ? { key, rangeEnd: undefined } : slotRange(key);
        // A put that computes its value (such as an increment) needs read permission as well, because the response
        // reveals the new value.
        const reads = returnPrevious || isRateLimitCheck(update) || update?.computation !== undefined;
        return (
          this.#covers(ranges.write, at) &&
          (!reads || this.#covers(ranges.read, at)) &&
          (lease === 0n || this.#mayAttachCached(ranges.write, at, lease, checked))
        );
      }

      case 'delete':
        return (
          this.#covers(ranges.write, operation) && (!operation.returnPrevious || this.#covers(ranges.read, operation))
        );

      case 'range': {
        const mayReadExclusions =
          operation.unlessUnder?.every((prefix) => this.#covers(ranges.read, keyRangeOf(prefixInterval(prefix)))) ??
          true;
        return mayReadExclusions && this.#covers(ranges.read, operation);
      }

      case 'txn': {
        const { compares, success, failure } = operation;
        const shared = checked ?? new Set<string>();
        const may = (one: Operation): boolean => this.#isOperationAllowed(ranges, one, shared);
        return (
          compares.every((compare) => this.#covers(ranges.read, compare)) && success.every(may) && failure.every(may)
        );
      }

      default:
        return unreachable(operation);
    }
  }

  #covers(ranges: RoleRanges, range: KeyRange): boolean {
    if (this.#unions.cover(ranges, range)) return true;
    return (
      this.#inheritsPermissions &&
      everyOwningRange(range, this.#clusterVersion(), (owner) => this.#unions.cover(ranges, owner))
    );
  }

  #mayAttachCached(write: RoleRanges, key: KeyRange, lease: LeaseId, checked: Set<string> | undefined): boolean {
    if (checked === undefined) return this.#mayAttach(write, key, lease);
    const attachment = `${hasOnlyMarkers(key) ? 'marker' : 'key'} ${lease}`;
    if (!checked.has(attachment) && !this.#mayAttach(write, key, lease)) return false;
    checked.add(attachment);
    return true;
  }

  /**
   * Whether the user may attach `key` to the lease. A lease that holds only idempotency markers (`once`) accepts any
   * further marker, and no other key. Such a lease is never renewed, so another user's marker does no harm, and
   * checking all markers on each write would take quadratic time. Any other key from another user would lock the holder
   * out of the lease.
   */
  #mayAttach(write: RoleRanges, key: KeyRange, lease: LeaseId): boolean {
    if (!this.#inheritsPermissions) return this.#coversLease(write, lease);
    if (hasOnlyMarkers(key)) return this.#everyLeaseKey(lease, hasOnlyMarkers) || this.#coversLease(write, lease);
    return !this.#isMarkerOnlyLease(lease) && this.#coversLease(write, lease);
  }

  /**
   * Whether a lease holds idempotency markers and no other key. The lease's key range (`span`) cannot confirm that: it
   * includes deleted keys, and differs between members.
   */
  #isMarkerOnlyLease(lease: LeaseId): boolean {
    const span = this.#leases.span(lease);
    if (span === undefined || !mayHaveMarkers(span)) return false;
    const [first] = this.#leases.keysOf(lease);
    if (first === undefined || !hasOnlyMarkers({ key: first, rangeEnd: undefined })) return false;
    return this.#everyLeaseKey(lease, hasOnlyMarkers);
  }

  get #inheritsPermissions(): boolean {
    return this.#clusterVersion() >= SINCE.recipePermissions;
  }

  #coversLease(ranges: RoleRanges, lease: LeaseId): boolean {
    const [keysVersion, clusterVersion] = [this.#leases.keysVersionOf?.(lease), this.#clusterVersion()];
    const known = keysVersion && this.#leaseChecks.get(keysVersion, clusterVersion, ranges);
    if (known !== undefined) return known;
    let chars = 0;
    const isCovered = this.#everyLeaseKey(lease, (range) => {
      chars += range.key.length;
      return chars <= this.#charsLeft && this.#covers(ranges, range);
    });
    this.#charsLeft -= chars;
    if (this.#charsLeft < 0) return this.#resultIfCostly === 'allowed';
    if (keysVersion !== undefined) this.#leaseChecks.set(keysVersion, clusterVersion, ranges, isCovered, chars);
    return isCovered;
  }

  #everyLeaseKey(lease: LeaseId, predicate: (range: KeyRange) => boolean): boolean {
    // Fast path: if the condition holds for a range that contains all of the lease's keys, the keys need not be checked
    // one by one.
    const span = this.#leases.span(lease);
    if (span === undefined || predicate(span)) return true;
    for (const key of this.#leases.keysOf(lease, predicate)) if (!predicate({ key, rangeEnd: undefined })) return false;
    return true;
  }

  #permissionsOf({ roles }: User): readonly Permission[] {
    return roles.flatMap((role) => this.#state.roles.get(role)?.permissions ?? []);
  }

  #rangesOf(user: User): Ranges {
    const known = this.#rangesByUser.get(user.name);
    if (known !== undefined) return known;
    const roles = user.roles.map((role) => this.#rangesOfRole(role));
    const ranges = { read: roles.map(({ read }) => read), write: roles.map(({ write }) => write) };
    this.#rangesByUser.set(user.name, ranges);
    return ranges;
  }

  #rangesOfRole(role: string): Ranges<KeyRanges> {
    const known = this.#rangesByRole.get(role);
    if (known !== undefined) return known;
    const all = this.#state.roles.get(role)?.permissions ?? [];
    const permissions = all.filter((permission) => clusterPermissionOf(permission) === undefined);
    const ranges = {
      read: new KeyRanges(permissions.filter(({ type }) => type !== 'write')),
      write: new KeyRanges(permissions.filter(({ type }) => type !== 'read')),
    };
    this.#rangesByRole.set(role, ranges);
    return ranges;
  }
}
