/**
 * Limits the size of users and roles, which live on the heap but are not part of the store's quota. Also limits the
 * leases of each user, because a user needs no permission to ask for a lease.
 *
 * A member checks a change before submitting it. The leader checks the change again, together with the other changes in
 * flight. The state machine does not enforce the limit, because existing logs must replay with the same results.
 */
import { pluralize } from '@quorate/common/plural';
import { type AuthChange, type AuthState, isSameRange, ROOT, type StateMachine } from '@quorate/state-machine';
import { type Failure, failure } from '../common/failure.js';
import type { QuotaOptions } from '../common/options.js';

/**
 * Maximum length of a user or role name. Every token and every write carries the user's name, and a token must fit into
 * an HTTP header.
 */
const NAME_BYTES_MAX = 1024;
const STATE_BYTES_MAX = 64 * 1024 * 1024;
/** Users and roles may use at most this fraction of the store's heap quota. This limit matters only on a small heap. */
const HEAP_QUOTA_SHARE = 1 / 8;
/** Approximate heap bytes for one user, role, permission or role grant, excluding its strings. */
const ITEM_BYTES = 100;

export class AuthLimits {
  readonly #bytesMax: number;
  #leasesMax: number;
  /** The changes to users and roles that this member has proposed as leader, and that may not be applied yet. */
  #proposed: { readonly index: number; readonly bytes: number }[] = [];

  constructor({ heapQuotaBytes = Number.POSITIVE_INFINITY, userLeasesMax = Number.POSITIVE_INFINITY }: QuotaOptions) {
    this.#leasesMax = userLeasesMax;
    this.#bytesMax = Math.floor(Math.min(STATE_BYTES_MAX, heapQuotaBytes * HEAP_QUOTA_SHARE));
  }

  limitLeasesTo(userLeasesMax: number = Number.POSITIVE_INFINITY): void {
    this.#leasesMax = userLeasesMax;
  }

  /** Refuses a change that would exceed a limit. Changes that add nothing are always allowed. */
  refusalOf(state: AuthState, change: AuthChange): Failure | undefined {
    const name = change.change === 'add-user' ? change.user : change.change === 'add-role' ? change.role : '';
    if (name.length > NAME_BYTES_MAX) {
      return failure('invalid-argument', 'invalid', `the name has ${name.length} bytes; allowed: ${NAME_BYTES_MAX}`);
    }
    const added = addedBytes(state, change);
    if (added === 0 || stateBytes(state) + added <= this.#bytesMax) return undefined;
    const message = `users and roles would take more than ${this.#bytesMax} bytes: delete unused users or roles, or revoke permissions`;
    return failure('configuration-refused', 'rejected', message);
  }

  /**
   * Checks on the leader whether `user` may have another lease. The user's `pending` grants count as leases. Waiting
   * for their outcome would hold up all later writes, so that any user could stall the cluster with grants that fail.
   */
  checkLease(store: StateMachine, user: string, pending: number): Failure | undefined {
    const leases = store.usageOf(user).leases + pending;
    if (leases < this.#leasesMax || store.auth.users.get(user)?.roles.includes(ROOT) === true) return undefined;
    const message =
      `this user has ${pluralize(leases, 'lease')} and the limit is ${this.#leasesMax}: ` +
      'revoke unused leases, or raise QUORATE_USER_LEASES_MAX (userLeasesMax)';
    return failure('configuration-refused', 'rejected', message);
  }

  /**
   * Reserves memory for a change to users or roles that the leader is about to propose at `index`. Returns false if the
   * change does not fit together with the other changes in flight.
   */
  reserve(state: AuthState, change: AuthChange, index: number, appliedIndex: number): boolean {
    const bytes = addedBytes(state, change);
    if (bytes === 0) return true;
    // Drop the reservations that are applied already. Also drop those at `index` or later: that index is free again, so
    // their proposals were refused or overwritten.
    this.#proposed = this.#proposed.filter((one) => one.index > appliedIndex && one.index < index);
    if (this.#proposed.reduce((sum, one) => sum + one.bytes, stateBytes(state) + bytes) > this.#bytesMax) return false;
    this.#proposed.push({ index, bytes });
    return true;
  }
}

function addedBytes({ users, roles }: AuthState, change: AuthChange): number {
  if (change.change === 'add-user') return users.has(change.user) ? 0 : itemBytes(change.user, change.passwordHash);
  if (change.change === 'add-role') return roles.has(change.role) ? 0 : itemBytes(change.role);
  if (change.change === 'grant-role') {
    return users.get(change.user)?.roles.includes(change.role) === true ? 0 : itemBytes(change.role);
  }
  if (change.change !== 'grant-permission' && change.change !== 'grant-cluster-permission') return 0;
  const exists = roles.get(change.role)?.permissions.some((one) => isSameRange(one, change));
  return exists === true ? 0 : itemBytes(change.key, change.rangeEnd);
}

function stateBytes({ users, roles }: AuthState): number {
  let bytes = 0;
  for (const user of users.values()) {
    bytes += itemBytes(user.name, user.passwordHash);
    for (const role of user.roles) bytes += itemBytes(role);
  }
  for (const role of roles.values()) {
    bytes += itemBytes(role.name);
    for (const { key, rangeEnd } of role.permissions) bytes += itemBytes(key, rangeEnd);
  }
  return bytes;
}

function itemBytes(text: string, otherText = ''): number {
  return ITEM_BYTES + text.length + otherText.length;
}
