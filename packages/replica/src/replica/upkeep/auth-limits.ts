/**
 * Limits the size of users and roles, which live on the heap but are not part of the store's quota.
 *
 * A member checks a change before submitting it. The state machine does not, because existing logs must replay with the same results.
 */
import type { AuthChange, AuthState } from '../../store/index.js';
import { type Failure, failure } from '../common/failure.js';
import type { QuotaOptions } from '../common/options.js';

/** Maximum length of a user or role name. Every token and every write carries the user's name, and a token must fit into an HTTP header. */
const NAME_BYTES_MAX = 1024;
const STATE_BYTES_MAX = 64 * 1024 * 1024;
/** Users and roles may use at most this fraction of the store's heap quota. This limit matters only on a small heap. */
const HEAP_QUOTA_SHARE = 1 / 8;
/** Approximate heap bytes for one user, role, permission or role grant, excluding its strings. */
const ITEM_BYTES = 100;

/** Refuses a change that would exceed a limit. Changes that add nothing are always allowed. */
export function authRefusal(state: AuthState, change: AuthChange, options: QuotaOptions): Failure | undefined {
  const name = change.change === 'add-user' ? change.user : change.change === 'add-role' ? change.role : '';
  if (name.length > NAME_BYTES_MAX) {
    return failure('invalid-argument', 'invalid', `the name has ${name.length} bytes; allowed: ${NAME_BYTES_MAX}`);
  }
  const added = addedBytes(change);
  const { heapQuotaBytes = Number.POSITIVE_INFINITY } = options;
  const bytesMax = Math.floor(Math.min(STATE_BYTES_MAX, heapQuotaBytes * HEAP_QUOTA_SHARE));
  if (added === 0 || stateBytes(state) + added <= bytesMax) return undefined;
  const message = `users and roles would take more than ${bytesMax} bytes; delete some, or revoke permissions`;
  return failure('configuration-refused', 'rejected', message);
}

function addedBytes(change: AuthChange): number {
  if (change.change === 'add-user') return itemBytes(change.user, change.passwordHash);
  if (change.change === 'add-role' || change.change === 'grant-role') return itemBytes(change.role);
  return change.change === 'grant-permission' ? itemBytes(change.key, change.rangeEnd) : 0;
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
