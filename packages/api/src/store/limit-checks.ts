/**
 * Sends the checks of one kind of rate limit that the store decides (recipes/rate-limit.ts).
 *
 * A request costs a member several times as much as a check. While a check is in flight, those that follow in one turn of the event loop
 * therefore share a transaction.
 */
import { numberIn } from '@quorate/proto/updates';
import type { CallOptions } from '../arguments/call-options.js';
import { ownBytes } from '../arguments/checks.js';
import type { Clock } from '../common/clock.js';
import { StoreError } from '../common/errors.js';
import { CALLS } from '../common/tracing.js';
import { Extension } from './extension.js';
import type { Writer } from './writes.js';

export interface LimitCheck {
  /** A bucket's key, or the prefix of a window's keys. */
  readonly key: string;
  readonly count: number;
  readonly ttlMs: number;
}

type Change = 'TAKE_SLOT' | 'TAKE_TOKEN';

/** The calls that are still allowed, or the negated milliseconds to wait. Undefined if the store lacks this kind of check. */
type Answer = number | undefined;

interface Gathered extends LimitCheck {
  readonly resolve: (answer: Answer | Promise<Answer>) => void;
  readonly reject: (error: unknown) => void;
}

/** Most checks in one transaction. With larger ones, the client and the member would mostly wait for each other. */
const GATHERED_MAX = 32;
/** The kinds of error that one check can bring upon the others in its transaction. */
const CONTAGIOUS: readonly string[] = ['no-space', 'denied', 'invalid'];

export class LimitChecks {
  readonly #writes: Writer;
  readonly #change: Change;
  readonly #extension: Extension;
  #gathered = new Map<string, Gathered>();
  #inFlight = 0;
  #isFlushDue = false;

  constructor(writes: Writer, clock: Clock, change: Change) {
    this.#writes = writes;
    this.#change = change;
    this.#extension = new Extension(clock);
  }

  take(check: LimitCheck, call: CallOptions): Promise<Answer> {
    // A transaction puts a key only once, and the checks of one limit keep their order.
    if (this.#gathered.has(check.key)) this.#flush();
    if (call.signal !== undefined || call.deadlineMs !== undefined || CALLS.isOn) return this.#alone(check, call);
    return new Promise((resolve, reject) => {
      const { key, count, ttlMs } = check;
      this.#gathered.set(key, { key, count, ttlMs, resolve, reject });
      if (this.#inFlight === 0 || this.#gathered.size === GATHERED_MAX) this.#flush();
      else this.#flushSoon();
    });
  }

  /** Browsers lack setImmediate(), and a test may have replaced it. Each response flushes too, so no check depends on it. */
  #flushSoon(): void {
    if (this.#isFlushDue) return;
    this.#isFlushDue = true;
    (globalThis.setImmediate ?? queueMicrotask)(() => {
      this.#isFlushDue = false;
      this.#flush();
    });
  }

  #flush(): void {
    if (this.#gathered.size === 0) return;
    const checks = [...this.#gathered.values()];
    this.#gathered = new Map();
    void this.#together(checks);
  }

  async #together(checks: readonly Gathered[]): Promise<void> {
    this.#inFlight++;
    try {
      const answers = await this.#send(checks, {});
      for (const [at, { resolve }] of checks.entries()) resolve(answers[at]);
    } catch (error) {
      const isOfOne = error instanceof StoreError && error.outcome !== 'unknown' && CONTAGIOUS.includes(error.kind);
      for (const check of checks) {
        if (isOfOne && checks.length > 1) check.resolve(this.#alone(check, {}));
        else check.reject(error);
      }
    }
    this.#inFlight--;
    this.#flush();
  }

  async #alone(check: LimitCheck, call: CallOptions): Promise<Answer> {
    return (await this.#send([check], call))[0];
  }

  async #send(checks: readonly LimitCheck[], call: CallOptions): Promise<readonly Answer[]> {
    const change = this.#change;
    // `lease` and `ignoreLease` exclude each other, so that etcd refuses the put instead of ignoring `change`.
    const success = checks.map(({ key, count, ttlMs }) => ({
      requestPut: { key: ownBytes(key), value: ownBytes(String(count)), change, ttlMs, lease: 1n, ignoreLease: true },
    }));
    const done = await this.#extension.use(() => this.#writes.run({ compare: [], success, failure: [] }, call));
    return (done?.results ?? []).map((one) => (one.kind === 'put' && one.value ? numberIn(one.value) : undefined));
  }
}
