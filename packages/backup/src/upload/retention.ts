/**
 * Deletes the timeline's old files after each bucket check. planRetention() chooses the files.
 *
 * Freeing space must need no space. So this job writes nothing and waits for no other job, and while requests fail, as
 * in a bucket that is out of space, it also runs each minute on a listing of its own [U5].
 */
import { messageOf } from '@quorate/common/message-of';
import { ArchiveError } from '../common/errors.js';
import { readNotes } from '../format/notes.js';
import type { TimelineRecord } from '../format/records.js';
import type { Timeline } from '../read/catalog.js';
import { isFinished, isUsable, listFullBackups } from '../read/full-backups.js';
import { parseOnlyCheck } from '../rebuild/read-full-backup.js';
import { applyRetention, planRetention, type RetentionPlan, verifyRetentionPlan } from '../retention.js';
import { clusterKeepMs, type LeaderContext } from './context.js';
import { invariant } from './request-runner.js';

type Listing = Pick<Timeline, 'fulls' | 'notes'>;

export class RetentionJob {
  readonly #context: LeaderContext;
  readonly #timeline: TimelineRecord;
  /** Monotonic time when the last run began. */
  #lastRunAtMs = Number.NEGATIVE_INFINITY;
  /**
   * The index of the full backup that was last read and found intact. A bucket that refuses deletions would otherwise
   * cost a download each run.
   */
  #verifiedBackupIndex: number | undefined;
  /** The latest listing with full backups to delete, until a run has dealt with them. */
  #overdueListing: Listing | undefined;

  constructor(context: LeaderContext, timeline: TimelineRecord) {
    this.#context = context;
    this.#timeline = timeline;
  }

  onListing(listing: Listing): void {
    this.#deleteAbandoned(listing);
    this.#overdueListing = this.planFor(listing).fulls.length > 0 ? listing : undefined;
    this.#start(async () => listing);
  }

  get isOverdue(): boolean {
    return this.#overdueListing !== undefined || this.#context.tasks.isRunning('abandoned');
  }

  poll(): void {
    const { archive, requests, clock, limits } = this.#context;
    const { id } = this.#timeline;
    if (this.#context.leadership.isCatchingUp && this.#overdueListing !== undefined) {
      return this.#start(async () => this.#overdueListing);
    }
    if (requests.problem === undefined || clock.nowMs() - this.#lastRunAtMs < limits.slowPeriodMs) return;
    const list = async (signal: AbortSignal): Promise<Listing> => ({
      notes: await readNotes(archive, id, signal),
      fulls: await listFullBackups(archive, id, signal),
    });
    // The listing has a timeout, because the bucket may be down. A hanging request must not keep the status `failing`
    // once uploads work again.
    this.#start(() => requests.runOnce(list).catch(() => undefined));
  }

  planFor({ fulls, notes }: Listing): RetentionPlan {
    const { wallClock, limits, leadership } = this.#context;
    const keepMs = clusterKeepMs(this.#context, notes.ends);
    const stepMsMax = limits.fullBackupIntervalMs + limits.bucketCheckMs;
    return planRetention(fulls, { nowMs: wallClock.dateMs(), keepMs, stepMsMax, writer: leadership.writers[0] });
  }

  #start(list: () => Promise<Listing | undefined>): void {
    const { tasks, leadership, clock } = this.#context;
    if (leadership.isDraining && !leadership.isCatchingUp) return;
    tasks.start('retention', async () => {
      this.#lastRunAtMs = clock.nowMs();
      const listing = await list();
      if (listing !== undefined) await this.#run(listing);
      if (listing === this.#overdueListing) this.#overdueListing = undefined;
    });
  }

  /**
   * Deletes the unfinished full backups of a lone member's earlier runs. A script that always closes before its full
   * backup ends would otherwise leave one in each run. The newest stays, because its manifest may still arrive.
   */
  #deleteAbandoned(listing: Listing): void {
    const { archive, requests, tasks, replica, leadership } = this.#context;
    const fulls = listing.fulls.filter((full) => !isFinished(full) && full.index < leadership.firstIndex).slice(0, -1);
    if (fulls.length === 0 || replica.peers.length > 0) return;

    const plan = { fulls, logsThrough: 0, earliest: undefined };
    tasks.start('abandoned', async () => {
      // The next listing finds whatever a failure leaves.
      await requests.runOnce((signal) => applyRetention(archive, this.#timeline.id, plan, signal)).catch(() => {});
    });
  }

  async #run(listing: Listing): Promise<void> {
    const { archive, requests, limits, report } = this.#context;
    const { id } = this.#timeline;
    const plan = this.planFor(listing);

    const kept = listing.fulls.filter((full) => isUsable(full) && !plan.fulls.includes(full));
    const deletesFull = plan.fulls.some(isFinished);
    invariant(!deletesFull || kept.length >= 2, '[U5] retention would leave fewer than two full backups');
    invariant(
      plan.logsThrough <= (kept[0]?.index ?? 0),
      '[U5] retention would delete the log after a retained full backup',
    );

    if (deletesFull) report.dates.earliestMs = plan.earliest?.timeMs;
    try {
      if (deletesFull && (plan.earliest?.index !== this.#verifiedBackupIndex || listing.notes.bad.length > 0)) {
        const checkState = parseOnlyCheck(() => requests.yieldToEventLoop());
        await requests.runOnce(
          (signal) => verifyRetentionPlan(archive, id, plan, checkState, signal),
          limits.bucketCheckMs,
        );
        this.#verifiedBackupIndex = plan.earliest?.index;
      }

      const result = await requests.runOnce(
        (signal) => applyRetention(archive, id, plan, signal),
        limits.bucketCheckMs,
      );
      if (result.refused !== undefined) throw result.refused;
      report.warn('retention', undefined);
    } catch (error) {
      if (requests.hasEnded) return;
      if (error instanceof ArchiveError && error.kind === 'fork') return this.#context.onCloneDetected(this.#timeline);
      // The next run tries again. A bucket that is locked against deletions is no fault.
      report.warn('retention', `old files were not deleted: ${messageOf(error)}`);
    }
  }
}
