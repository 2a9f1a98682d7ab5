/**
 * Rate limits: at most `count` calls in any `perMs` milliseconds, across all processes.
 *
 * Each allowed call occupies one of `count` slots: keys that the store deletes after `perMs`. So process clocks do not matter, and, unlike
 * with fixed windows, no burst is possible at a window boundary.
 */
import { CALL, type CallOptions } from '../arguments/call-options.js';
import { name as nameOf, optionsOf, storedTime, type Table, textOf, wholeNumber } from '../arguments/kinds.js';
import { budget } from '../common/bounds.js';
import { StoreError } from '../common/errors.js';
import type { BasicStore } from '../store/basic-store.js';
import { op, when } from '../store/operations.js';

export interface RateLimitOptions extends CallOptions {
  /** Number of calls that are allowed in any `perMs`. */
  readonly count: number;
  /** Length of the window in milliseconds. The store counts in whole seconds and rounds up. */
  readonly perMs: number;
}

export interface RateLimitResult {
  readonly allowed: boolean;
  /** Number of calls that are still allowed now. */
  readonly remaining: number;
  /** Milliseconds to wait before retrying, or 0 if the call was allowed. */
  readonly retryAfterMs: number;
}

/** Key prefix, so that a rate limit does not collide with a lock of the same name. */
const PREFIX = 'quorate/limits/';

const RATE_LIMIT: Table<RateLimitOptions> = { ...CALL, count: wholeNumber(1), perMs: storedTime(1) };

export async function rateLimit(store: BasicStore, name: string, options: RateLimitOptions): Promise<RateLimitResult> {
  const { count: given, perMs, ...limits } = optionsOf('rateLimit', options, RATE_LIMIT);
  const count = RATE_LIMIT.count('count', given);
  const ttlMs = RATE_LIMIT.perMs('perMs', perMs);
  const left = budget(store.clock, limits);
  const prefix = `${PREFIX}${nameOf('name', name)}/`;
  for (;;) {
    const { keyValues } = await store.kv.range({ prefix, ...left() });
    const taken = new Set(keyValues.map(({ key }) => textOf(key).slice(prefix.length)));
    const free = Array.from({ length: count }, (_, place) => String(place)).filter((place) => !taken.has(place));
    if (free.length === 0) {
      const oldest = keyValues.toSorted((one, other) => one.createRevision - other.createRevision)[0];
      const { remainingSeconds } = await store.leases.timeToLive(oldest?.lease ?? 0n, left());
      // Add a second, because the store rounds the remaining TTL down.
      return { allowed: false, remaining: 0, retryAfterMs: (Math.max(0, remainingSeconds) + 1) * 1000 };
    }
    // Pick a free slot at random, so that concurrent callers rarely collide.
    const place = free[Math.floor(store.random() * free.length)] ?? '0';
    const isTaken = await take(store, `${prefix}${place}`, ttlMs, left);
    if (isTaken) return { allowed: true, remaining: free.length - 1, retryAfterMs: 0 };
  }
}

/** Occupies a slot for `ttlMs`. Returns false if another caller took the slot first, or if the lease expired in the meantime. */
async function take(store: BasicStore, key: string, ttlMs: number, left: () => CallOptions): Promise<boolean> {
  const { id: lease } = await store.leases.unused({ ttlMs, keepAlive: false, ...left() });
  try {
    const { succeeded } = await store
      .txn()
      .when(when.absent(key))
      .do(op.put(key, '', { lease }))
      .commit(left());
    // The lease started before the slot was taken. Renew it, so that the slot stays occupied for the full window.
    if (succeeded) return (await store.leases.keepAliveOnce(lease, left())) > 0;
  } catch (error) {
    if (!(error instanceof StoreError) || error.code !== 'lease-not-found') throw error;
    return false;
  }
  void store.leases.revoke(lease).catch(() => {});
  return false;
}
