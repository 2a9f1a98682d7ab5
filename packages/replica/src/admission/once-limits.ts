/**
 * The leader's rules for the markers of `once`, the keys that record an idempotent write. A permission on a single key
 * lets a user put any number of that key's markers. So these markers must expire, and no user's markers may take more
 * memory than the store has left for everybody else.
 *
 * The state machine does not enforce the rules, because existing logs must replay with the same results.
 *
 * A marker needs a lease that the same user was granted for at most TTL_SECONDS_MAX, and has no `ttlMs`. A permission
 * on all of `quorate/once/` lifts that rule.
 */
import { type ErrorResponse, type LeaseId, putOf, ROOT, type StateMachine } from '@quorate/state-machine';
import { type MarkerUsage, ONCE_MARKER_PREFIX } from '@quorate/state-machine/keyspace/marker-usage';
import { SINCE } from '@quorate/state-machine/model/features';
import type { MarkerPuts } from '@quorate/state-machine/write/cost';
import { type Failure, failure, type Result, success } from '../common/failure.js';

/** Longest time to live of a marker's lease. A `keepMs` of 30 days asks for at most 40 days. */
export const TTL_SECONDS_MAX: number = 40 * 86_400;
/**
 * A put that tests for permission on the whole marker prefix. This key belongs to no user key, so it inherits no
 * permission.
 */
const ANY_MARKER = putOf(ONCE_MARKER_PREFIX, new Uint8Array(0));

const MARKER_MUST_EXPIRE = failure(
  'configuration-refused',
  'invalid',
  `keys under ${ONCE_MARKER_PREFIX} are reserved for "once" records. Such a key can only be written by a plain put ` +
    `with a lease that belongs to this user and has a TTL of at most ${TTL_SECONDS_MAX} s`,
);

/**
 * Every release of the client reacts to this error by asking for a lease of its own, as it must after authentication
 * was enabled.
 */
const NO_OWN_LEASE: Result<ErrorResponse> = success({ kind: 'error', code: 'lease-not-found' });

/**
 * Refuses `once` markers that would not expire, or would not count towards their author's limit. A user who was granted
 * the markers' prefix may put any key there.
 */
export function checkMarkerLeases(
  store: StateMachine,
  { author, puts }: MarkerPuts,
  hasPendingLongGrant: (lease: LeaseId) => boolean,
): Result<ErrorResponse> | undefined {
  if (store.refusalOf({ ...author, revision: store.auth.revision }, ANY_MARKER) === undefined) return undefined;
  for (const { lease, update, ignoreValue } of puts) {
    if (lease === 0n || update !== undefined || ignoreValue) return MARKER_MUST_EXPIRE;
    const info = store.lease(lease);
    const isOwn = info?.user === author.user || store.clusterVersion < SINCE.leaseUsers;
    if (info === undefined || !isOwn) return NO_OWN_LEASE;
    if (info.ttlSeconds > TTL_SECONDS_MAX || hasPendingLongGrant(lease)) return MARKER_MUST_EXPIRE;
  }
  return undefined;
}

/**
 * Refuses a user whose `once` markers, including the `pending` ones, use more memory than is `free`. A single user can
 * thus fill half of the space.
 */
export function checkMarkerMemory(
  store: StateMachine,
  user: string,
  pending: MarkerUsage,
  free: MarkerUsage,
): Failure | undefined {
  if (store.auth.users.get(user)?.roles.includes(ROOT) === true) return undefined;
  // Leave a full store to the quota check, which returns the no-space error that applications expect.
  if (store.alarms().some(({ alarm }) => alarm === 'no-space')) return undefined;

  for (const kind of ['bytes', 'heapBytes'] as const) {
    const [used, left] = [store.usageOf(user).markers[kind] + pending[kind], Math.max(0, Math.floor(free[kind]))];
    if (used <= left) continue;
    const limit = kind === 'bytes' ? 'quota' : 'heap limit';
    const message =
      `this user's "once" records use ${used} bytes, more than the ${left} bytes still free under the ${limit}. ` +
      `The records expire by themselves. Use "once" with smaller values or a shorter "keepMs", or raise the ${limit}`;
    return failure('configuration-refused', 'invalid', message);
  }
  return undefined;
}
