/**
 * Deletes a queue's oldest results while the store is nearly full, so that they do not take the space of new jobs and
 * other keys.
 *
 * The history is compacted first, and results are evicted only if live data fills the store. Two old results are
 * evicted for each new one, because etcd counts a deleted result until a compaction, so its size does not show when
 * enough have gone. A store that has filled up anyway takes no job and so gets no result: there, a timer goes on
 * deleting.
 *
 * Nothing is evicted for the heap limit, or at an etcd that reports no quota.
 */

import { isTransient, warn } from '@quorate/recipes/common/retry';
import { usageOf } from '@quorate/recipes/common/usage';
import { op, when } from '@quorate/store/backend/operations';
import { BasicStore } from '@quorate/store/basic-store';
import { type QueueKeys, RESULTS } from './keys.js';
import { SORT_DEADLINE_MS } from './pages.js';

/** Share of the quota in live data above which results are evicted. */
const NEARLY_FULL = 0.8;
/**
 * Share of the quota above which a store that was full still refuses writes, and the share of the results evicted at
 * each check then.
 */
const STILL_FULL = 0.9;
const STILL_FULL_SHARE = 1 / 8;
/** Share of the quota above which the history of a store beyond STILL_FULL is worth a compaction. */
const HISTORY_SHARE_MAX = 0.05;
/** Pause in milliseconds between two checks of a nearly full store. It leaves time for a compaction. */
const PAUSE_MS = 1_000;
/** Bytes of new results after which the store's size is read again. */
const CHECK_BYTES = 128 * 1024;
/** Number of the newest results that always stay, because their waiters may be about to read them. */
const RETAINED_RESULTS_MIN = 16;
/**
 * Share of the quota that a queue's results may always take. If other keys or the history fill the store, deleting so
 * few gains nothing.
 */
const RETAINED_QUOTA_SHARE = 0.03;
/**
 * Number of recent results from which the size of all is estimated, and the rough size of a result's key and records in
 * bytes.
 */
const SAMPLE_MAX = 256;
const OVERHEAD_BYTES = 200;
/**
 * Smallest share of the results that are evicted at a time, because the store visits all results to find the oldest.
 */
const EVICTED_SHARE = 1 / 32;
const EVICTED_MAX = 50_000;
/** Maximum deletions in one transaction. etcd allows 128 operations. */
const BATCH_MAX = 100;
/** Shortest time in milliseconds between two warnings. */
const WARNING_INTERVAL_MS = 60_000;

export class Eviction {
  readonly #store: BasicStore;
  readonly #keys: QueueKeys;
  /**
   * Bytes of results since the last check. The first result causes a check, because a process may live for only a few
   * jobs.
   */
  #bytes = CHECK_BYTES;
  /**
   * Number of results to delete if the store is nearly full. Negative while an earlier eviction covers the new results.
   */
  #evictionsDue = 0;
  #sampled = 0;
  #meanBytes = 0;
  #isChecking = false;
  #isTimerSet = false;
  #nextWarningMs = Number.NEGATIVE_INFINITY;

  constructor(store: BasicStore, keys: QueueKeys) {
    this.#store = store;
    this.#keys = keys;
  }

  /** Reports a new result of this size, and evicts old ones if necessary, in the background. */
  add(bytes: number): void {
    this.#bytes += bytes;
    this.#evictionsDue += 2;
    this.#sampled = Math.min(this.#sampled + 1, SAMPLE_MAX);
    this.#meanBytes += (bytes + OVERHEAD_BYTES - this.#meanBytes) / this.#sampled;
    if (this.#bytes >= CHECK_BYTES && this.#evictionsDue > 0) this.#startCheck(NEARLY_FULL, EVICTED_SHARE);
  }

  #checkLater(): void {
    if (this.#isTimerSet) return;
    this.#isTimerSet = true;
    const check = (): void => {
      this.#isTimerSet = false;
      if (this.#isChecking) this.#checkLater();
      else this.#startCheck(STILL_FULL, STILL_FULL_SHARE);
    };
    this.#store.clock.after(PAUSE_MS, check, true);
  }

  #startCheck(threshold: number, evictedShare: number): void {
    if (this.#isChecking || this.#store.closing.aborted) return;
    this.#isChecking = true;
    void this.#check(threshold, evictedShare)
      .catch((error: unknown) => {
        if (!isTransient(error) && !this.#store.closing.aborted) this.#warn('cannot delete its oldest results', error);
      })
      .finally(() => (this.#isChecking = false));
  }

  async #check(threshold: number, evictedShare: number): Promise<void> {
    const [store, prefix] = [this.#store, this.#keys.of(RESULTS, '')];
    const signal = store.closing;
    this.#bytes = 0;

    // etcd may report its size only to root.
    const usage = await usageOf(store, { signal }).catch(() => undefined);
    if (usage === undefined || usage.usedBytes / usage.quotaBytes < NEARLY_FULL) {
      this.#evictionsDue = 0;
      return;
    }

    const { count } = await store.kv.range({ prefix, countOnly: true, signal });
    const retained = Math.max(RETAINED_RESULTS_MIN, (RETAINED_QUOTA_SHARE * usage.quotaBytes) / this.#meanBytes);
    const limit = Math.floor(
      Math.min(Math.max(this.#evictionsDue, count * evictedShare, 1), (count - retained) / 2, EVICTED_MAX),
    );
    if (limit <= 0) return;
    this.#checkLater();

    const [share, liveShare] = [usage.usedBytes / usage.quotaBytes, usage.liveBytes / usage.quotaBytes];
    if (share >= STILL_FULL && share - liveShare > HISTORY_SHARE_MAX) await this.#requestCompaction();
    if (liveShare < NEARLY_FULL) this.#evictionsDue = 0;
    if (share < threshold || liveShare < Math.min(threshold, STILL_FULL - HISTORY_SHARE_MAX)) return;

    this.#evictionsDue = Math.min(0, this.#evictionsDue - limit);
    const oldest = { prefix, sort: { by: 'mod' }, limit, keysOnly: true } as const;
    const { keyValues } = await store.kv.range({ ...oldest, signal, deadlineMs: SORT_DEADLINE_MS });
    this.#warn(
      'is deleting its oldest results early',
      `the store has used ${Math.round(100 * share)} % of its quota; lower keepDoneMs, or raise the quota`,
    );

    // A later job with the same id may have replaced a result meanwhile.
    const deletions = keyValues.map(({ key, modRevision }) =>
      op.txn([when.modRevision(key, '=', modRevision)], [op.delete(key)]),
    );
    for (let from = 0; from < deletions.length; from += BATCH_MAX) {
      await store
        .txn()
        .do(...deletions.slice(from, from + BATCH_MAX))
        .commit({ signal });
    }
  }

  /**
   * Prompts a compaction by deleting a key that never exists, with `useReserve`. Unlike compact(), this needs no root,
   * and the leader considers slow watches.
   */
  async #requestCompaction(): Promise<void> {
    const request = { success: [op.delete(this.#keys.of(RESULTS, ''))], useReserve: true };
    await BasicStore.backendOf(this.#store).txn(request, { signal: this.#store.closing });
  }

  #warn(what: string, reason: unknown): void {
    const nowMs = this.#store.clock.nowMs();
    if (nowMs < this.#nextWarningMs) return;
    this.#nextWarningMs = nowMs + WARNING_INTERVAL_MS;
    warn(`the queue ${this.#keys.name} ${what}`, reason);
  }
}
