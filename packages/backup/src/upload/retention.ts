/**
 * Deletes the timeline's old files after each bucket check. planRetention() chooses the files.
 *
 * Freeing space must need no space. So this job writes nothing and waits for no other job, and while requests fail, as in a bucket that is
 * out of space, it also runs each minute on a listing of its own [U5].
 */
import { messageOf } from '@quorate/api/common';
import { ArchiveError } from '../common/errors.js';
import { readNotes } from '../format/notes.js';
import type { TimelineRecord } from '../format/records.js';
import type { Timeline } from '../read/catalog.js';
import { isFinished, isUsable, listFulls } from '../read/fulls.js';
import { parsing } from '../rebuild/read-full.js';
import { applyRetention, planRetention, proveRetention, type RetentionPlan } from '../retention.js';
import { invariant } from './attempts.js';
import { type LeaderContext, longestKeepOf } from './context.js';

type Listing = Pick<Timeline, 'fulls' | 'notes'>;

export class Retention {
  readonly #context: LeaderContext;
  readonly #timeline: TimelineRecord;
  /** Monotonic time when the last run began. */
  #begunMs = Number.NEGATIVE_INFINITY;
  /**
   * The index of the full backup that was last read and found intact. A bucket that refuses deletions would otherwise cost a download each
   * run.
   */
  #provenIndex: number | undefined;

  constructor(context: LeaderContext, timeline: TimelineRecord) {
    this.#context = context;
    this.#timeline = timeline;
  }

  listed(listing: Listing): void {
    this.#start(async () => listing);
  }

  poll(): void {
    const { archive, attempts, clock, limits } = this.#context;
    const { id } = this.#timeline;
    if (attempts.problem === undefined || clock.nowMs() - this.#begunMs < limits.slowPeriodMs) return;
    const list = async (signal: AbortSignal): Promise<Listing> => ({
      notes: await readNotes(archive, id, signal),
      fulls: await listFulls(archive, id, signal),
    });
    // The listing has a timeout, because the bucket may be down. A hanging request must not keep the status `failing` once uploads work
    // again.
    this.#start(() => attempts.once(list).catch(() => undefined));
  }

  planFor({ fulls, notes }: Listing): RetentionPlan {
    const { calendar, limits, leadership } = this.#context;
    const keepMs = longestKeepOf(this.#context, notes.ends);
    const stepMsMax = limits.fullMs + limits.bucketCheckMs;
    return planRetention(fulls, { nowMs: calendar.dateMs(), keepMs, stepMsMax, writer: leadership.writers[0] });
  }

  #start(list: () => Promise<Listing | undefined>): void {
    const { tasks, leadership, clock } = this.#context;
    if (leadership.isHurried) return;
    tasks.start('retention', async () => {
      this.#begunMs = clock.nowMs();
      const listing = await list();
      if (listing !== undefined) await this.#run(listing);
    });
  }

  async #run(listing: Listing): Promise<void> {
    const { archive, attempts, limits, report } = this.#context;
    const { id } = this.#timeline;
    const plan = this.planFor(listing);
    const kept = listing.fulls.filter((full) => isUsable(full) && !plan.fulls.includes(full));
    const deletesFull = plan.fulls.some(isFinished);
    invariant(!deletesFull || kept.length >= 2, '[U5] retention would leave fewer than two fulls');
    invariant(plan.logsThrough <= (kept[0]?.index ?? 0), '[U5] retention would delete the log after a full that stays');
    if (deletesFull) report.dates.earliestMs = plan.earliest?.timeMs;
    try {
      if (deletesFull && (plan.earliest?.index !== this.#provenIndex || listing.notes.bad.length > 0)) {
        const checkState = parsing(() => attempts.breathe());
        await attempts.once((signal) => proveRetention(archive, id, plan, checkState, signal), limits.bucketCheckMs);
        this.#provenIndex = plan.earliest?.index;
      }
      const result = await attempts.once((signal) => applyRetention(archive, id, plan, signal), limits.bucketCheckMs);
      if (result.refused !== undefined) throw result.refused;
      report.warn('retention', undefined);
    } catch (error) {
      if (attempts.hasEnded) return;
      if (error instanceof ArchiveError && error.kind === 'fork') return this.#context.foundCopy(this.#timeline);
      // The next run tries again. A bucket that is locked against deletions is no fault.
      report.warn('retention', `old files were not deleted: ${messageOf(error)}`);
    }
  }
}
