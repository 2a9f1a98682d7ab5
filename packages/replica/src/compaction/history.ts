/**
 * Decides when the leader compacts history, and at which revision.
 *
 * In `periodic` mode, a superseded revision stays readable for the retention period, plus at most 10%. In `revision`
 * mode, the configured number of recent revisions is kept. In both modes, revisions are kept while a watch needs them
 * to catch up.
 *
 * A memory budget also limits the history in every mode, even in `off`. The history may grow to four times that budget
 * (WATCH_BUDGET_FACTOR) to keep revisions that a watch needs. Without this allowance, a burst of writes could cancel
 * the watch of a client that pauses for a moment. The allowance ends at half of the quota that live data leaves free,
 * and when three quarters of the heap quota are in use, so that a watch never stops writes.
 *
 * The leader finds the revision to compact at from samples. Each sample records which revision was current at a given
 * time or history size. Every member takes samples, in case it becomes the leader.
 */
import { QUOTA_NEARLY_FULL } from '../common/limits.js';
import type { HistoryOptions, QuotaOptions } from '../common/options.js';
import type { NeededRevisions } from '../requests/admin.js';

export interface HistoryView {
  readonly revision: number;
  readonly compactRevision: number;
  readonly historyBytes: number;
  /** Memory of live data and history together, in bytes. */
  readonly bytes: number;
  /** The part of `bytes` that is on the JavaScript heap. */
  readonly heapBytes: number;
  /** Whether the sweep has finished with the last compaction. */
  readonly isSwept: boolean;
}

/** How much the history can still grow without triggering a compaction. */
export interface HistoryRoom {
  readonly bytes: number;
  /** Number of new revisions. */
  readonly revisions: number;
}

interface TimeSample {
  readonly atMs: number;
  readonly revision: number;
}

interface SizeSample {
  readonly revision: number;
  readonly historyBytes: number;
}

/**
 * Number of samples that are taken of the history:
 * - TIME_SAMPLES: samples per retention period.
 * - SIZE_SAMPLES: samples taken while the history grows by the size of its memory budget.
 */
const TIME_SAMPLES = 10;
const SIZE_SAMPLES = 8;
const WATCH_BUDGET_FACTOR = 4;

type CompactionPolicyOptions = HistoryOptions & Pick<QuotaOptions, 'heapQuotaBytes'>;

export class CompactionPolicy {
  #options: CompactionPolicyOptions;
  #timeSamples: TimeSample[] = [];
  #sizeSamples: SizeSample[] = [];
  /**
   * The smallest size of the history since the memory budget last forced a compaction, in bytes. 0 while the history is
   * within that budget.
   */
  #forcedAtBytes = 0;
  /** Whether, at the last compaction, the history exceeded even the larger budget allowed for lagging watches. */
  #wasBeyondAllowance = false;

  constructor(options: CompactionPolicyOptions) {
    this.#options = options;
  }

  limitTo(historyBytesMax: number): void {
    this.#options = { ...this.#options, historyBytesMax };
  }

  /**
   * Returns how much the history can grow before `revision` may be compacted. A compaction forced by the memory budget
   * uses samples, and may remove any revision.
   */
  headroomOf(view: HistoryView, revision: number): HistoryRoom {
    const { historyMode, historyRetentionRevisions, historyBytesMax } = this.#options;
    const kept = historyMode === 'revision' ? historyRetentionRevisions : Number.POSITIVE_INFINITY;
    return {
      bytes: Math.max(0, historyBytesMax - view.historyBytes),
      revisions: Math.max(0, revision + kept - view.revision),
    };
  }

  /**
   * Records the current revision along with the time and the history's size, if a sample is due. Every member must call
   * this regularly.
   */
  sample(view: HistoryView, nowMs: number): void {
    const { historyMode, historyRetentionMs, historyBytesMax } = this.#options;
    const last = this.#timeSamples.at(-1);
    const isDue = last === undefined || nowMs - last.atMs >= historyRetentionMs / TIME_SAMPLES;
    if (historyMode === 'periodic' && isDue && last?.revision !== view.revision) {
      this.#timeSamples.push({ atMs: nowMs, revision: view.revision });
    }
    while (this.#timeSamples[1] !== undefined && this.#timeSamples[1].atMs <= nowMs - historyRetentionMs) {
      this.#timeSamples.shift();
    }

    if (this.#sizeSamples.some((sample) => sample.revision <= view.compactRevision)) {
      this.#sizeSamples = this.#sizeSamples.filter((sample) => sample.revision > view.compactRevision);
    }
    const heaviest = this.#sizeSamples.at(-1);
    if (heaviest === undefined || view.historyBytes - heaviest.historyBytes >= historyBytesMax / SIZE_SAMPLES) {
      this.#sizeSamples.push({ revision: view.revision, historyBytes: view.historyBytes });
    }
  }

  /**
   * Returns the revision to compact at, or undefined if no compaction is due. A negative `quotaBytes` means no quota.
   * With `isUrgent`, all history is due once the last compaction has been swept.
   */
  revisionToCompact(
    view: HistoryView,
    nowMs: number,
    needs: () => NeededRevisions,
    quotaBytes = -1,
    isUrgent = false,
  ): number | undefined {
    const isBeyond = view.historyBytes > this.#allowanceBytes(view, quotaBytes);
    const forced = isUrgent && view.isSwept ? view.revision : this.#revisionForBudget(view, isBeyond);
    const target = forced ?? this.#revisionForRetention(view, nowMs);
    if (target <= view.compactRevision) return undefined;

    const { revision: needed = target, pausedRevision: paused = target } = needs();
    const spared = Math.min(target, needed, forced === undefined ? target : paused);
    // Spare an advancing watch once more even above the history's limit, because the watch may just have passed a large
    // deletion.
    const maySpare = !isBeyond || (spared > view.compactRevision && !this.#wasBeyondAllowance);
    const revision = maySpare ? spared : target;
    if (revision <= view.compactRevision) return undefined;

    this.#wasBeyondAllowance = isBeyond;
    if (forced !== undefined) this.#forcedAtBytes = view.historyBytes;
    return revision;
  }

  /** The size up to which the history may grow for a watch. */
  #allowanceBytes(view: HistoryView, quotaBytes: number): number {
    const { historyBytesMax, heapQuotaBytes = Number.POSITIVE_INFINITY } = this.#options;
    if (quotaBytes < 0) return WATCH_BUDGET_FACTOR * historyBytesMax;
    const budgets = view.heapBytes > heapQuotaBytes * QUOTA_NEARLY_FULL ? 1 : WATCH_BUDGET_FACTOR;
    const freeBytes = quotaBytes - (view.bytes - view.historyBytes);
    return Math.min(budgets * historyBytesMax, freeBytes / 2);
  }

  #revisionForRetention(view: HistoryView, nowMs: number): number {
    const { historyMode, historyRetentionMs, historyRetentionRevisions } = this.#options;
    if (historyMode === 'periodic') {
      const [oldest] = this.#timeSamples;
      return oldest !== undefined && oldest.atMs <= nowMs - historyRetentionMs ? oldest.revision : 0;
    }
    if (historyMode === 'off') return 0;
    const revision = view.revision - historyRetentionRevisions;
    // Wait until enough old revisions have accumulated, because each compaction takes an entry in the log, however
    // little it removes.
    return revision - view.compactRevision >= Math.max(1, historyRetentionRevisions / TIME_SAMPLES) ? revision : 0;
  }

  /**
   * If the history exceeds its memory budget, returns the compaction revision that shrinks it to about half the budget.
   */
  #revisionForBudget(view: HistoryView, isBeyondAllowance: boolean): number | undefined {
    const { historyBytesMax } = this.#options;
    if (view.historyBytes <= historyBytesMax) {
      this.#forcedAtBytes = 0;
      return undefined;
    }

    // The history stays over its budget for a while after a compaction, because the memory is freed gradually. A second
    // compaction during that time would remove too much. So force another one only after the history has grown again,
    // which a full store cannot wait for.
    this.#forcedAtBytes = Math.min(this.#forcedAtBytes, view.historyBytes);
    const hasGrown = view.historyBytes >= this.#forcedAtBytes + historyBytesMax / SIZE_SAMPLES;
    if (!hasGrown && !(isBeyondAllowance && view.isSwept)) return undefined;

    const share = 1 - historyBytesMax / 2 / view.historyBytes;
    const sample = this.#sizeSamples[Math.floor(this.#sizeSamples.length * share)];
    const revision = sample?.revision ?? view.revision;
    return revision > view.compactRevision ? revision : undefined;
  }
}
