/**
 * Decides when a member sweeps its store (frees compacted versions), and how much memory the store's readers may hold.
 *
 * Writes raise the store's backlog of sweep work (packages/state-machine/src/history/debt.ts), and each turn works off
 * a slice. Each tick adds a slice, so that an idle member finishes too. A store that is nearly full is swept in every
 * turn, because its garbage counts towards the quota.
 *
 * Nearly full means above three quarters of the quota. Below that, rewriting about a sixteenth of the store pays for
 * visiting every version once.
 */

import type { StateMachine } from '@quorate/state-machine';
import type { ReaderLimits } from '@quorate/state-machine/keyspace/readers';
import { QUOTA_NEARLY_FULL, SWEEP_KEYS_PER_TICK } from '../common/limits.js';
import type { QuotaOptions } from '../common/options.js';
import type { WorkMeter } from '../state/work-meter.js';

/**
 * Maximum bytes of old versions that readers may pin beyond the quota. If the quota is smaller, its size is the
 * maximum.
 */
const READERS_BYTES_MAX: number = 256 * 1024 * 1024;
/** Heap that readers may hold beyond the heap quota, as a fraction of that quota. */
const READERS_HEAP_SHARE = 0.5;

export interface SweepSchedulerDependencies {
  readonly work: WorkMeter;
  store(): StateMachine;
  /** The current quota in bytes, or a negative number if there is no quota. */
  quotaBytes(): number;
  requestTurn(): void;
}

export class SweepScheduler {
  readonly #heapQuotaBytes: number;
  readonly #deps: SweepSchedulerDependencies;
  /** The largest size that the store has had. */
  #peakBytes = 0;

  constructor({ heapQuotaBytes = Number.POSITIVE_INFINITY }: QuotaOptions, deps: SweepSchedulerDependencies) {
    this.#heapQuotaBytes = heapQuotaBytes;
    this.#deps = deps;
  }

  /** Returns the number of keys swept. */
  tick(): number {
    this.#deps.store().sweepDebt.raise(SWEEP_KEYS_PER_TICK);
    return this.turn();
  }

  /** Sweeps one slice of the backlog, if one is due. Returns the number of keys swept. */
  turn(): number {
    const store = this.#deps.store();
    const keys = Math.max(store.sweepDebt.keysToSweep, this.#isUrgent(store) ? SWEEP_KEYS_PER_TICK : 0);
    if (keys === 0) return 0;
    this.#peakBytes = Math.max(this.#peakBytes, store.bytes);
    store.readers.limits = this.#readerLimits;
    this.#deps.work.sweep(() => store.sweep(keys));
    if (store.sweepDebt.keysToSweep > 0 || this.#isUrgent(store)) this.#deps.requestTurn();
    return store.lastSweptKeys;
  }

  #isUrgent(store: StateMachine): boolean {
    if (store.isSwept) return false;
    const quotaBytes = this.#deps.quotaBytes();
    return (
      quotaBytes >= 0 && Math.max(store.bytes / quotaBytes, store.heapBytes / this.#heapQuotaBytes) > QUOTA_NEARLY_FULL
    );
  }

  /**
   * Readers may hold what the quota leaves free, and an allowance beyond it. Without a quota, they may hold one copy of
   * the store.
   */
  readonly #readerLimits = (): ReaderLimits => {
    const { bytes, heapBytes } = this.#deps.store();
    const quotaBytes = this.#deps.quotaBytes();
    return {
      bytes:
        quotaBytes < 0
          ? this.#peakBytes + READERS_BYTES_MAX
          : Math.max(0, quotaBytes - bytes) + Math.min(quotaBytes, READERS_BYTES_MAX),
      heapBytes: Math.max(0, this.#heapQuotaBytes - heapBytes) + this.#heapQuotaBytes * READERS_HEAP_SHARE,
    };
  };
}
