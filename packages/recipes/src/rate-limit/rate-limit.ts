/**
 * Rate limits: `count` calls in `perMs` milliseconds, across all processes. A limit with `resetAt` shares nothing with
 * these (fixed-window.ts).
 *
 * A token bucket is one key, which the store updates, from cluster version 7 on (token-bucket.ts in
 * @quorate/state-machine). Elsewhere the sliding window replaces it: a client has no clock that it could trust, and the
 * window allows no calls that a bucket would refuse.
 *
 * A sliding window has `count` slots. Each allowed call occupies a slot by writing a key, which the store deletes after
 * `perMs`. The key's value is its TTL in milliseconds. Because the store does the timing, the clocks of the processes
 * do not matter. Unlike a fixed-window limit, this one allows no burst at a window boundary.
 *
 * Quorate finds and takes a free slot in one request, from cluster version 5 on (sliding-window.ts in
 * @quorate/state-machine). Elsewhere the client does so (emulated-window.ts). Both ways use the same keys, so their
 * callers can share a limit.
 *
 * Each `perMs` of a name has its own keys. Quorate's leader chooses them (limit-periods.ts in @quorate/state-machine),
 * and the client does so elsewhere.
 *
 * After a change of `count`, a bucket refills at its old rate until it allows the next call, and a lowered sliding
 * window may report too short a `retryAfterMs` at first. After a change of `algorithm`, the limit starts afresh, except
 * on etcd, where a bucket is a sliding window.
 */
import { BUCKET_KEY } from '@quorate/proto/updates';
import type { CallOptions } from '@quorate/store/arguments/call-options';
import { checks } from '@quorate/store/arguments/store-checks';
import type { BasicStore } from '@quorate/store/basic-store';
import { shareDeadline } from '@quorate/store/common/bounds';
import { invalid, StoreError } from '@quorate/store/common/errors';
import { LimitChecks } from '@quorate/store/limit-checks';
import { DriftCheck } from './drift.js';
import { checkOnClient } from './emulated-window.js';
import { FixedWindows } from './fixed-window.js';
import { type FixedWindowOptions, RATE_LIMIT_CHECKS, type RateLimitOptions, type RateLimitResult } from './options.js';

/** Key prefix, so that a rate limit does not collide with a lock of the same name. */
const PREFIX = 'quorate/limits/';
/** The store gives one refusal for a full quota and for a used-up share, so the advice covers both. */
const NO_SPACE_ADVICE =
  'the store is too full for this check; delete data, or raise the quota. ' +
  `Only if the keys below ${PREFIX} take half of the room that other data leaves, use`;

/** The state of one store's rate limits. */
class RateLimiter {
  readonly #store: BasicStore;
  readonly #slidingWindows: LimitChecks;
  readonly #tokenBuckets: LimitChecks;
  readonly #fixedWindows: FixedWindows;
  readonly #perMsDrift = new DriftCheck();

  constructor(store: BasicStore) {
    this.#store = store;
    this.#slidingWindows = new LimitChecks(store, 'TAKE_SLOT');
    this.#tokenBuckets = new LimitChecks(store, 'TAKE_TOKEN');
    this.#fixedWindows = new FixedWindows(store);
  }

  checkFixedWindow(name: string, count: number, resetAtMs: number, call: CallOptions): Promise<RateLimitResult> {
    return this.#fixedWindows.check(`${PREFIX}${name}/`, count, resetAtMs, call);
  }

  async checkPerPeriod(
    name: string,
    count: number,
    ttlMs: number,
    isBucket: boolean,
    call: CallOptions,
  ): Promise<RateLimitResult> {
    this.#perMsDrift.check(name, ttlMs, this.#store.clock);
    const remainingTime = shareDeadline(this.#store.clock, call);
    const prefix = `${PREFIX}${name}/`;

    const result =
      (isBucket ? await this.#tokenBuckets.take({ key: `${prefix}${BUCKET_KEY}`, count, ttlMs }, call) : undefined) ??
      (await this.#slidingWindows.take({ key: prefix, count, ttlMs }, isBucket ? remainingTime() : call));

    if (result === undefined) return await checkOnClient(this.#store, prefix, count, ttlMs, remainingTime);
    return { allowed: result >= 0, remaining: Math.max(0, result), retryAfterMs: Math.max(0, -result) };
  }
}

const LIMITERS = new WeakMap<BasicStore, RateLimiter>();

/** Implements Store.rateLimit(). */
export async function rateLimit(
  store: BasicStore,
  given: string,
  options: RateLimitOptions | FixedWindowOptions,
): Promise<RateLimitResult> {
  const {
    count: calls,
    perMs,
    resetAt,
    algorithm,
    ...call
  } = checks.optionsOf('rateLimit', options, RATE_LIMIT_CHECKS);
  const count = RATE_LIMIT_CHECKS.count('count', calls);
  if (resetAt !== undefined && (perMs ?? algorithm) !== undefined) {
    throw invalid('a rate limit cannot combine "resetAt" with "perMs" or "algorithm"');
  }
  const ttlMs = resetAt === undefined ? Math.ceil(RATE_LIMIT_CHECKS.perMs('perMs', perMs)) : undefined;
  const name = checks.name('name', given);
  const isBucket = algorithm === 'token-bucket';

  let limits = LIMITERS.get(store);
  if (limits === undefined) LIMITERS.set(store, (limits = new RateLimiter(store)));

  try {
    if (ttlMs === undefined) return await limits.checkFixedWindow(name, count, resetAt, call);
    return await limits.checkPerPeriod(name, count, ttlMs, isBucket, call);
  } catch (error) {
    if (!(error instanceof StoreError) || error.code !== 'no-space') throw error;
    const remedy = isBucket || ttlMs === undefined ? 'fewer names' : "algorithm: 'token-bucket', with one key per name";
    throw new StoreError(error.code, error.outcome, `${error.message}: ${NO_SPACE_ADVICE} ${remedy}`, { cause: error });
  }
}
