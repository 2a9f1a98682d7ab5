/**
 * Rate limits: `count` calls in `perMs` milliseconds, across all processes. A limit with `resetAt` shares nothing with these
 * (fixed-window.ts).
 *
 * A token bucket is one key, which the store updates, from cluster version 7 on (take-token.ts in @quorate/store). Elsewhere the sliding
 * window replaces it: a client has no clock that it could trust, and the window allows no calls that a bucket would refuse.
 *
 * A sliding window has `count` slots. Each allowed call occupies a slot by writing a key, which the store deletes after `perMs`. The key's
 * value is its TTL in milliseconds. Because the store does the timing, the clocks of the processes do not matter. Unlike a fixed-window
 * limit, this one allows no burst at a window boundary.
 *
 * Quorate finds and takes a free slot in one request, from cluster version 5 on (take-slot.ts in @quorate/store). Elsewhere the client does
 * so (emulated-window.ts). Both ways use the same keys, so their callers can share a limit.
 *
 * Each `perMs` of a name has its own keys. Quorate's leader chooses them (limit-periods.ts in @quorate/store), and the client does so
 * elsewhere.
 */
import { BUCKET_KEY } from '@quorate/proto/updates';
import type { CallOptions } from '../../arguments/call-options.js';
import { checks } from '../../arguments/kinds.js';
import { budget } from '../../common/bounds.js';
import { invalid, StoreError } from '../../common/errors.js';
import type { BasicStore } from '../../store/basic-store.js';
import { LimitChecks } from '../../store/limit-checks.js';
import { Drift } from './drift.js';
import { checkHere } from './emulated-window.js';
import { FixedWindows } from './fixed-window.js';
import { type FixedWindowOptions, RATE_LIMIT, type RateLimitOptions, type RateLimitResult } from './options.js';

/** Key prefix, so that a rate limit does not collide with a lock of the same name. */
const PREFIX = 'quorate/limits/';
const NO_ROOM =
  "rate limits may use half of the space that other data leaves free, and a sliding window keeps a key for each allowed call; use algorithm: 'token-bucket', which keeps one key for each name, or raise the quota";
const NO_ROOM_FOR_NAME =
  'rate limits may use half of the space that other data leaves free; use fewer names, or raise the quota';

/** The state of one store's rate limits. */
class Limits {
  readonly #store: BasicStore;
  readonly #slots: LimitChecks;
  readonly #tokens: LimitChecks;
  readonly #fixedWindows: FixedWindows;
  readonly #periods = new Drift('perMs');
  readonly #resets = new Drift('resetAt');

  constructor(store: BasicStore) {
    this.#store = store;
    this.#slots = new LimitChecks(store, 'TAKE_SLOT');
    this.#tokens = new LimitChecks(store, 'TAKE_TOKEN');
    this.#fixedWindows = new FixedWindows(store);
  }

  until(name: string, count: number, resetAtMs: number, call: CallOptions): Promise<RateLimitResult> {
    this.#resets.note(name, resetAtMs, this.#store.clock.dateMs());
    return this.#fixedWindows.check(`${PREFIX}${name}/`, count, resetAtMs, call);
  }

  async per(
    name: string,
    count: number,
    ttlMs: number,
    isBucket: boolean,
    call: CallOptions,
  ): Promise<RateLimitResult> {
    this.#periods.note(name, ttlMs);
    const left = budget(this.#store.clock, call);
    const prefix = `${PREFIX}${name}/`;
    const answer =
      (isBucket ? await this.#tokens.take({ key: `${prefix}${BUCKET_KEY}`, count, ttlMs }, call) : undefined) ??
      (await this.#slots.take({ key: prefix, count, ttlMs }, isBucket ? left() : call).catch(unlessFull));
    if (answer === undefined) return await checkHere(this.#store, prefix, count, ttlMs, left);
    return { allowed: answer >= 0, remaining: Math.max(0, answer), retryAfterMs: Math.max(0, -answer) };
  }
}

const LIMITS = new WeakMap<BasicStore, Limits>();

/** Implements Store.rateLimit(). */
export async function rateLimit(
  store: BasicStore,
  given: string,
  options: RateLimitOptions | FixedWindowOptions,
): Promise<RateLimitResult> {
  const { count: calls, perMs, resetAt, algorithm, ...call } = checks.optionsOf('rateLimit', options, RATE_LIMIT);
  const count = RATE_LIMIT.count('count', calls);
  if (resetAt !== undefined && (perMs ?? algorithm) !== undefined)
    throw invalid('a rate limit cannot combine resetAt with perMs or algorithm');
  const ttlMs = resetAt === undefined ? Math.ceil(RATE_LIMIT.perMs('perMs', perMs)) : undefined;
  const name = checks.name('name', given);
  const isBucket = algorithm === 'token-bucket';
  let limits = LIMITS.get(store);
  if (limits === undefined) LIMITS.set(store, (limits = new Limits(store)));
  try {
    if (ttlMs === undefined) return await limits.until(name, count, resetAt, call);
    return await limits.per(name, count, ttlMs, isBucket, call);
  } catch (error) {
    if (!(error instanceof StoreError) || error.code !== 'no-space') throw error;
    const advice = isBucket || ttlMs === undefined ? NO_ROOM_FOR_NAME : NO_ROOM;
    throw new StoreError(error.code, error.outcome, `${error.message}: ${advice}`, { cause: error });
  }
}

/** A full store of an older release rejects every put, but a read can still tell that the limit is reached. */
function unlessFull(error: unknown): undefined {
  if (!(error instanceof StoreError) || error.kind !== 'no-space') throw error;
}
