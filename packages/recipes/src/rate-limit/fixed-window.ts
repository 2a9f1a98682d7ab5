/**
 * Rate limits with `resetAt`. Each name and time has one counter, and a check is an increment whose `max` is the
 * limit's count.
 *
 *     quorate/limits/NAME/until-1893456000000
 *
 * The key's name decides which window a call counts in, so no clock has to agree with another at the moment of the
 * reset. The key only has to outlive the last process that still uses it.
 */
import type { CallOptions } from '@quorate/store/arguments/call-options';
import { decodeUtf8 } from '@quorate/store/arguments/values';
import { isOutOfBounds } from '@quorate/store/backend/bounded-increments';
import { op } from '@quorate/store/backend/operations';
import { BasicStore } from '@quorate/store/basic-store';
import { type Bounds, shareDeadline } from '@quorate/store/common/bounds';
import { invalid, StoreError } from '@quorate/store/common/errors';
import { mayBatch, WriteBatcher } from '@quorate/store/contention/write-batcher';
import { BATCH_CHECKS_MAX } from '@quorate/store/limit-checks';
import type { RateLimitResult } from './options.js';

/**
 * Milliseconds for which a past `resetAt` is accepted. A program may compute the time just before midnight, and call
 * just after.
 */
const PAST_MS_MAX = 60_000;
/**
 * Milliseconds for which a counter outlives its `resetAt`. The second minute is for the difference between the
 * processes' clocks.
 */
const RETENTION_MS = 2 * PAST_MS_MAX;
/** Maximum number of exhausted windows that a process remembers. */
const EXHAUSTED_KEYS_MAX = 10_000;

interface WindowCheck {
  readonly key: string;
  readonly count: number;
  readonly ttlMs: number;
}

/** The number of calls still allowed after this one, or undefined if this call is refused. */
type RemainingCalls = number | undefined;

export class FixedWindows {
  readonly #store: BasicStore;
  readonly #writes: WriteBatcher<WindowCheck, RemainingCalls>;
  readonly #reads: WriteBatcher<WindowCheck, boolean>;
  /**
   * The keys of windows that were full when this process last saw them. Their checks read first, because a refused
   * increment takes a log entry, and fails the other checks of its transaction.
   */
  readonly #exhaustedKeys = new Set<string>();

  constructor(store: BasicStore) {
    this.#store = store;
    this.#writes = new WriteBatcher((checks) => this.#send(checks, () => ({})), BATCH_CHECKS_MAX, store.draining);
    this.#reads = new WriteBatcher((checks) => this.#wouldAllow(checks, {}), BATCH_CHECKS_MAX, store.draining);
  }

  async check(prefix: string, count: number, resetAtMs: number, call: CallOptions): Promise<RateLimitResult> {
    const { clock } = this.#store;
    const leftMs = resetAtMs - clock.dateMs();
    if (leftMs < -PAST_MS_MAX) {
      const [given, now] = [resetAtMs, clock.dateMs()].map((dateMs) => new Date(dateMs).toISOString());
      throw invalid(
        `resetAt is ${given}, which is in the past (now: ${now}); expected the time of the next reset, as a Date or in milliseconds since 1970`,
      );
    }

    if (![0, 59_000, 59_999].includes(resetAtMs % 60_000)) {
      throw invalid(
        `resetAt is ${new Date(resetAtMs).toISOString()}; expected a whole minute, because a time that moves with the clock would never limit: use perMs for a duration, and a fixed time of day, such as the next midnight, for resetAt`,
      );
    }

    const remaining = await this.#consume(
      { key: `${prefix}until-${resetAtMs}`, count, ttlMs: leftMs + RETENTION_MS },
      call,
    );
    if (remaining !== undefined) return { allowed: true, remaining, retryAfterMs: 0 };
    return { allowed: false, remaining: 0, retryAfterMs: Math.max(1, Math.ceil(resetAtMs - clock.dateMs())) };
  }

  async #consume(check: WindowCheck, call: CallOptions): Promise<RemainingCalls> {
    const [remainingTime, isShared] = [shareDeadline(this.#store.clock, call), mayBatch(call)];
    if (this.#exhaustedKeys.has(check.key)) {
      const isAllowed = isShared ? await this.#reads.add(check) : (await this.#wouldAllow([check], remainingTime()))[0];
      if (isAllowed !== true) return undefined;
      this.#exhaustedKeys.delete(check.key);
    }
    if (isShared) return await this.#writes.add(check);
    this.#writes.flush();
    return (await this.#send([check], remainingTime))[0];
  }

  /**
   * Increments the counters in one transaction. If the store refuses it, drops the checks that exceed their limit, and
   * retries.
   */
  async #send(checks: readonly WindowCheck[], remainingTime: () => Bounds): Promise<readonly RemainingCalls[]> {
    let results = new Map<WindowCheck, number>();
    for (let open = checks; open.length > 0 && results.size === 0; ) {
      try {
        results = await this.#incrementCounters(open, remainingTime());
      } catch (error) {
        // A full store refuses every write, but a read can still tell that the limit is reached.
        const isFull = error instanceof StoreError && error.code === 'no-space';
        if (!isFull && !isOutOfBounds(error)) throw error;
        const isAllowed = !isFull && open.length === 1 ? [false] : await this.#wouldAllow(open, remainingTime());
        const fitting = open.filter((_, at) => isAllowed[at]);
        if (isFull && fitting.length === open.length) throw error;
        open = fitting;
      }
    }

    return checks.map((check) => {
      const remaining = results.get(check);
      if ((remaining ?? 0) === 0) this.#markExhausted(check.key);
      return remaining;
    });
  }

  /** Increments the counters atomically. Returns the number of calls still allowed after each check. */
  async #incrementCounters(checks: readonly WindowCheck[], call: Bounds): Promise<Map<WindowCheck, number>> {
    const windows = new Map<string, [WindowCheck, ...WindowCheck[]]>();
    for (const check of checks) if (windows.get(check.key)?.push(check) === undefined) windows.set(check.key, [check]);

    // A transaction puts a key only once, so a window's checks become one increment. Each of them must stay within its
    // own count.
    const success = Array.from(windows, ([key, own]) => {
      const max = Math.min(...own.map(({ count }, at) => count + (own.length - 1 - at)), Number.MAX_SAFE_INTEGER);
      return op.increment(key, own.length, { max, ttlMs: own[0].ttlMs });
    });
    const { results } = await BasicStore.writesOf(this.#store).run({ compare: [], success, failure: [] }, call);

    const remaining = new Map<WindowCheck, number>();
    for (const [at, own] of [...windows.values()].entries()) {
      const result = results[at];
      let used = Number(result?.kind === 'put' && result.value ? decodeUtf8(result.value) : Number.NaN) - own.length;
      for (const check of own) remaining.set(check, check.count - ++used);
    }
    return remaining;
  }

  /** Reads the counters, and returns for each check whether it would be allowed after those before it. */
  async #wouldAllow(checks: readonly WindowCheck[], call: Bounds): Promise<readonly boolean[]> {
    const keys = [...new Set(checks.map(({ key }) => key))];
    const found = await this.#store.kv.getMany(keys, call);
    const used = new Map(keys.map((key, at) => [key, Number(found[at] ? decodeUtf8(found[at].value) : 0)]));
    return checks.map(({ key, count }) => {
      const before = used.get(key) ?? 0;
      if (before >= count) return false;
      used.set(key, before + 1);
      return true;
    });
  }

  #markExhausted(key: string): void {
    if (this.#exhaustedKeys.size >= EXHAUSTED_KEYS_MAX) this.#exhaustedKeys.clear();
    this.#exhaustedKeys.add(key);
  }
}
