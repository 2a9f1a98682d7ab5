/**
 * Copies the keys of a live source cluster to a target cluster, then replicates changes until the cut-over.
 *
 * 1. Copy the keys at a fixed revision. List the keys first, then fetch the values in batches, so that the source never
 *    has to sort or
 * buffer the full result. Leased keys are written first, in creation order and in separate revisions (batch.ts), to
 * preserve lock and election queues. Keys without a lease follow in modification order, many per transaction.
 *
 * 2. Watch the source and replay all later changes, revision by revision.
 *
 * 3. Cut over once clients have stopped writing to the source: apply the remaining changes, then compare the two
 *    clusters.
 *
 * The target's revision stays above that of every key that it receives, so no key gets a revision that an older value
 * had at the source. Otherwise a client's compare-and-set with that old revision would succeed.
 *
 * A failed migration can always be restarted. A progress marker (target.ts) records the last fully copied revision. A
 * restart skips keys that are already in the target and unchanged since that revision, and deletes keys that exist only
 * in the target. The migration also resynchronizes this way if the source compacts unread revisions or the target loses
 * a lease.
 */

import { setTimeout as delay } from 'node:timers/promises';
import type { ClientStore } from '@quorate/client';
import { type KeyValue, op, StoreError, type WatchBatch, type WatchEvent } from '@quorate/client';
import { pluralize } from '@quorate/common/plural';
import { groupPrefixOf, sequenceOf } from '@quorate/queue/internal';
import { withIdleTimeout } from '@quorate/store/common';
import { identityOf } from '../connection/cluster-identity.js';
import { CopyBatch } from './batch.js';
import { type SourceKey, TargetDifference, type TargetKey } from './difference.js';
import { MigrationFailure } from './failure.js';
import { LeaseMirror } from './lease-mirror.js';
import { checkReplacement, type TargetReplacement } from './replacement.js';
import { isProgressMarker, MigrationTarget, PROGRESS_MARKER_KEY, withRetries } from './target.js';
import { computeDigest, type StoreDigest } from './verify.js';

export interface MigrationProgress {
  readonly phase: 'copy' | 'follow' | 'verify';
  readonly revision: number;
  /** Latest known revision of the source. */
  readonly sourceRevision: number;
  /** Number of changes applied in this run. */
  readonly changes: number;
  readonly keysLeft: number;
  readonly leases: number;
}

export interface MigrationOptions {
  readonly source: ClientStore;
  readonly target: ClientStore;
  /**
   * Allows migrating into a non-empty target. The migration then deletes the keys that exist only in the target, up to
   * a limit:
   * - a number: at most this many keys;
   * - `true`: at most as many keys as the source has.
   *
   * An empty source may never replace the target's keys.
   */
  readonly replaceTarget: boolean | number;
  /** Called before any key of the target is deleted. */
  readonly onReplace?: (replacement: TargetReplacement) => void;
  /** Called when the target has passed all checks, before anything is written to it. */
  readonly onAccepted?: () => Promise<void>;
  /**
   * Called at the cut-over, each time that the keys are found equal. If it rejects, another run continues the
   * migration.
   */
  readonly onVerified?: () => Promise<void>;
  /** Whether to cut over as soon as the target has caught up, without waiting for the `cutOver` signal. */
  readonly untilSynced: boolean;
  /** Abort this signal to start the cut-over. */
  readonly cutOver: AbortSignal;
  /** Maximum keys copied per second, or 0 for no limit. */
  readonly keysPerSecond: number;
  readonly onProgress: (progress: MigrationProgress) => void;
  /**
   * Raises the target's revision to more than `above`, and marks all earlier history as compacted. This protects
   * clients that move from the source to the target. If such a client resumes a watch at a source revision, it gets a
   * compaction error instead of silently missing changes. If the target cannot do this, it rejects to end the
   * migration, or resolves with false to go on with lower revisions.
   */
  readonly raiseRevision?: (above: number) => Promise<boolean>;
}

export interface MigrationResult extends StoreDigest {
  readonly sourceRevision: number;
  readonly targetRevision: number;
  readonly leases: number;
  /** Whether clients wrote to the source after the cut-over. The target lacks those writes. */
  readonly writtenSince: boolean;
}

const VALUES_PER_REQUEST = 100;
const POLL_INTERVAL_MS = 500;
/**
 * Number of revisions by which the target must be ahead of the source's last known revision. The margin is needed
 * because clients may have seen slightly newer source revisions than the migration has.
 */
const REVISION_MARGIN = 1_000;
/**
 * Extra revisions added whenever the target's revision is raised during the copy, so that a busy source needs few
 * raises.
 */
const REVISION_HEADROOM = 100_000;
/**
 * The migration gives up after this many consecutive restarts without progress. It restarts when the source compacts
 * unread revisions or the target loses a lease.
 */
const RESTARTS_MAX = 20;

export class Migration {
  readonly #options: MigrationOptions;
  readonly #target: MigrationTarget;
  readonly #leases: LeaseMirror;
  #mustCompare: boolean;
  #changes = 0;
  #sourceRevision = 0;
  /** Revision that the target is known to exceed, or Infinity if the target cannot raise its revision. */
  #raisedAbove: number;

  private constructor(options: MigrationOptions, target: MigrationTarget, raisedAbove: number) {
    this.#raisedAbove = raisedAbove;
    this.#options = options;
    this.#target = target;
    this.#leases = new LeaseMirror(options.source, options.target);
    this.#mustCompare = target.hadKeys;
  }

  /**
   * Resolves once the target is verified to match the source. Safe to retry after a MigrationFailure or StoreError.
   */
  static async run(options: MigrationOptions): Promise<MigrationResult> {
    const key = Buffer.from(PROGRESS_MARKER_KEY);
    const [from, to] = await Promise.all([
      identityOf(options.source.client, key),
      identityOf(options.target.client, key),
    ]);
    if (from.clusterId === to.clusterId) throw new MigrationFailure('source and target are the same cluster');

    const mayReplace = async (keys: number): Promise<void> => {
      const { replaceTarget, source, onReplace } = options;
      if (replaceTarget === false) {
        throw new MigrationFailure(
          `the target is not empty: it has ${pluralize(keys, 'key')}; use --replace-target to replace them with a copy of the source`,
        );
      }
      const deletedMax = replaceTarget === true ? undefined : replaceTarget;
      const replacement = await checkReplacement(source, options.target, deletedMax);
      onReplace?.(replacement);
    };

    let raisedAbove = 0;
    const onAccepted = async (): Promise<void> => {
      // Raise the revision first, so that a target that refuses it gets no users and no progress marker.
      raisedAbove = await raiseTargetRevision(options, from.revision);
      await options.onAccepted?.();
    };

    const target = await MigrationTarget.open(options.target, from.clusterId, mayReplace, onAccepted);
    return await new Migration(options, target, raisedAbove).#run();
  }

  async #run(): Promise<MigrationResult> {
    let restarts = 0;
    for (;;) {
      const before = this.#target.revision;
      try {
        await this.#copy();
        const end = await this.#follow();
        const result = end === undefined ? undefined : await this.#finish(end);
        if (result !== undefined) return result;
      } catch (error) {
        if (!(error instanceof StoreError) || !needsResync(error)) throw error;
      }

      // This point is reached if the source compacted revisions that were not copied yet, or if the target lost a
      // lease. Start over by comparing the two clusters.
      restarts = this.#target.revision > before ? 0 : restarts + 1;
      if (restarts > RESTARTS_MAX) {
        throw new MigrationFailure(
          "the source compacts its history faster than it can be copied: increase the copy rate or the source's history retention",
        );
      }

      this.#mustCompare = true;
      this.#leases.reset();
    }
  }

  async #copy(): Promise<void> {
    const { source } = this.#options;
    await this.#leases.poll();
    const { revision } = await withRetries(() => source.kv.range({ countOnly: true }));
    this.#sourceRevision = revision;
    await this.#ensureRevisionAbove(revision);

    const batch = new CopyBatch(this.#target);
    const { leased, others } = await this.#listKeysToCopy(revision, batch);
    const progress = {
      startedMs: performance.now(),
      lookedMs: performance.now(),
      copied: 0,
      left: leased.length + others.length,
    };

    for (const part of chunkKeys(leased)) {
      await this.#copyPart(batch, await this.#fetchValues(part, revision));
      await this.#reportAndThrottle(progress, part.length);
    }

    for (const part of chunkKeys(others)) {
      await this.#copyPart(batch, (await this.#fetchValues(part, revision)).toSorted(byRevisionAndJobOrder));
      // Mark the copy as complete only up to the revision before this group's last one. The next group (`part`) may
      // hold more keys of that last revision.
      batch.complete((part.at(-1)?.modRevision ?? 1) - 1);
      await batch.flush();
      await this.#reportAndThrottle(progress, part.length);
    }

    batch.complete(revision);
    await batch.flush();
    this.#mustCompare = false;
  }

  async #copyPart(batch: CopyBatch, keyValues: readonly KeyValue[]): Promise<void> {
    for (const keyValue of keyValues) await this.#put(batch, keyValue, keyValue.createRevision);
    await batch.flush();
  }

  /** Reports progress, limits the copy rate to `keysPerSecond`, and polls the leases periodically. */
  async #reportAndThrottle(progress: CopyProgress, copied: number): Promise<void> {
    progress.copied += copied;
    progress.left -= copied;
    this.#report('copy', progress.left);
    await this.#throttle(progress.copied, progress.startedMs);
    if (performance.now() - progress.lookedMs < POLL_INTERVAL_MS) return;
    await this.#leases.poll();
    progress.lookedMs = performance.now();
  }

  /** Lists the source keys that must be copied, and deletes the keys that exist only in the target. */
  async #listKeysToCopy(
    revision: number,
    batch: CopyBatch,
  ): Promise<Pick<ReturnType<TargetDifference['finish']>, 'leased' | 'others'>> {
    const { source, target } = this.#options;
    const there = new Map<string, TargetKey>();
    if (this.#mustCompare) {
      for await (const keyValue of target.kv.scan({ keysOnly: true })) {
        const { createRevision, modRevision, lease } = keyValue;
        if (!isProgressMarker(keyValue)) {
          there.set(keyValue.key.toString('latin1'), { createRevision, modRevision, lease });
        }
      }
    }

    const leases = await this.#leases.leasesByKey();
    const difference = new TargetDifference(there, this.#target.revision, this.#raisedAbove !== Infinity);
    for await (const keyValue of source.kv.scan({ keysOnly: true, revision })) {
      if (isProgressMarker(keyValue)) {
        throw new MigrationFailure('cannot migrate from this source: an earlier migration into it has not finished');
      }
      const { createRevision, modRevision } = keyValue;
      const name = keyValue.key.toString('latin1');
      difference.add({ name, createRevision, modRevision, lease: leases.get(name) ?? keyValue.lease });
    }

    const { deleted, leased, others } = difference.finish();
    for (const name of deleted) {
      const key = Buffer.from(name, 'latin1');
      await batch.add({ key, operation: op.delete(key), bytes: key.length, revision, isOrdered: false });
    }
    await batch.flush();
    return { leased, others };
  }

  async #fetchValues(part: readonly SourceKey[], revision: number): Promise<KeyValue[]> {
    const { source } = this.#options;
    const gets = part.map(({ name }) => op.range({ key: Buffer.from(name, 'latin1'), revision }));

    const keyValues: KeyValue[] = [];
    while (gets.length > 0) {
      const some = gets.splice(0, VALUES_PER_REQUEST);
      const { results } = await withRetries(() =>
        source.kv
          .txn()
          .do(...some)
          .commit(withIdleTimeout({})),
      );
      keyValues.push(...results.flatMap((result) => (result.kind === 'range' ? result.keyValues : [])));
    }
    return keyValues;
  }

  /** Makes sure that all later writes to the target get a revision above `revision`. */
  async #ensureRevisionAbove(revision: number): Promise<void> {
    if (revision > this.#raisedAbove) this.#raisedAbove = await raiseTargetRevision(this.#options, revision);
  }

  async #put(batch: CopyBatch, { key, value, modRevision, lease: id }: KeyValue, revision: number): Promise<void> {
    await this.#ensureRevisionAbove(modRevision);
    const lease = await this.#leases.leaseFor(id);
    const operation = op.put(key, value, { lease });
    await batch.add({ key, operation, bytes: key.length + value.length, revision, isOrdered: id !== 0n });
    this.#changes += 1;
  }

  /**
   * Replays the source's changes until the cut-over, then resolves with the source's revision. Resolves with undefined
   * if the target has lost a lease, in which case the keys must be compared again.
   */
  async #follow(): Promise<number | undefined> {
    const { source, cutOver, untilSynced } = this.#options;
    const stop = new AbortController();
    const watch = source.watch({ startRevision: this.#target.revision + 1, signal: stop.signal });
    const batches = watch.batches();
    const batch = new CopyBatch(this.#target);

    let next = batches.next();
    // Avoid an unhandled rejection. If this method returns early, the pending read rejects later, when the watch is
    // aborted.
    next.catch(() => undefined);

    try {
      for (;;) {
        const arrived = await Promise.race([next, delay(POLL_INTERVAL_MS)]);
        if (arrived !== undefined && arrived.value !== undefined) {
          next = batches.next();
          next.catch(() => undefined);
          await this.#apply(batch, arrived.value);
          if (this.#target.revision < this.#sourceRevision) continue;
        }

        const { revision } = await withRetries(() => source.kv.range({ countOnly: true }));
        this.#sourceRevision = revision;
        this.#report('follow', 0);
        if (cutOver.aborted || untilSynced) return await this.#catchUp(batches, next, batch, revision);
        await this.#leases.poll();
        if (this.#leases.takeLostLeaseFlag()) return undefined;
      }
    } finally {
      stop.abort();
    }
  }

  /** Applies the source's changes until the target has everything up to revision `end`. */
  async #catchUp(
    batches: AsyncGenerator<WatchBatch, void, undefined>,
    pending: Promise<IteratorResult<WatchBatch, void>>,
    batch: CopyBatch,
    end: number,
  ): Promise<number> {
    let next = pending;
    while (this.#target.revision < end) {
      const { value } = await next;
      if (value === undefined) throw new MigrationFailure('the watch on the source ended unexpectedly');
      next = batches.next();
      next.catch(() => undefined);
      await this.#apply(batch, value, end);
    }
    return end;
  }

  /** Applies a batch of watch events, up to and including revision `end`. */
  async #apply(batch: CopyBatch, { events, revision }: WatchBatch, end: number = Infinity): Promise<void> {
    for (const event of lastingEvents(events).toSorted((one, other) =>
      byRevisionAndJobOrder(one.keyValue, other.keyValue),
    )) {
      const { modRevision } = event.keyValue;
      if (modRevision > end) break;
      batch.complete(modRevision - 1);
      await this.#applyOne(batch, event);
    }
    batch.complete(Math.min(revision, end));
    await batch.flush();
  }

  async #applyOne(batch: CopyBatch, { type, keyValue }: WatchEvent): Promise<void> {
    const { key, modRevision: revision } = keyValue;
    if (type === 'put') {
      await this.#put(batch, keyValue, revision);
      return;
    }
    await batch.add({ key, operation: op.delete(key), bytes: key.length, revision, isOrdered: false });
    this.#changes += 1;
  }

  /** Resolves with undefined if the target has lost a lease, in which case the keys must be compared again. */
  async #finish(end: number): Promise<MigrationResult | undefined> {
    const { source, target, onVerified } = this.#options;
    this.#report('verify', 0);
    const [there, here] = await this.#leases.pollDuring(
      Promise.all([computeDigest(source, end), computeDigest(target)]),
    );
    if (this.#leases.takeLostLeaseFlag()) return undefined;

    if (there.keys !== here.keys || there.hash !== here.hash) {
      throw new MigrationFailure(
        `the target does not match the source: it has ${pluralize(here.keys, 'key')} (${here.hash.slice(0, 16)}), ` +
          `and the source has ${there.keys} (${there.hash.slice(0, 16)}) at revision ${end}; did another client write to the target?`,
      );
    }

    if (onVerified !== undefined) await this.#leases.pollDuring(onVerified());
    if (this.#leases.takeLostLeaseFlag()) return undefined;

    const { revision } = await withRetries(() => source.kv.range({ countOnly: true }));
    // Delete the progress marker last, so that the same command can resume if raising the revision fails.
    if (this.#raisedAbove !== Infinity) await this.#options.raiseRevision?.(revision + REVISION_MARGIN);
    await this.#target.finish();

    const { revision: targetRevision } = await withRetries(() => target.kv.range({ countOnly: true }));
    const leases = this.#leases.size;
    return { ...here, sourceRevision: end, targetRevision, leases, writtenSince: revision > end };
  }

  #report(phase: MigrationProgress['phase'], keysLeft: number): void {
    const { revision } = this.#target;
    const [changes, leases, sourceRevision] = [this.#changes, this.#leases.size, this.#sourceRevision];
    this.#options.onProgress({ phase, revision, sourceRevision, changes, keysLeft, leases });
  }

  async #throttle(copied: number, startedMs: number): Promise<void> {
    const { keysPerSecond } = this.#options;
    if (keysPerSecond === 0) return;
    const aheadMs = (copied / keysPerSecond) * 1000 - (performance.now() - startedMs);
    if (aheadMs > 0) await delay(aheadMs);
  }
}

/**
 * Raises the target's revision well above `revision`. Resolves with the revision that it exceeds, or Infinity if it
 * cannot be raised.
 */
async function raiseTargetRevision({ raiseRevision }: MigrationOptions, revision: number): Promise<number> {
  const above = revision + REVISION_HEADROOM;
  return (await raiseRevision?.(above)) === true ? above : Infinity;
}

interface CopyProgress {
  readonly startedMs: number;
  lookedMs: number;
  copied: number;
  left: number;
}

/**
 * Orders by revision, then by a queue job's position in its group. One revision's changes may be split over several
 * transactions, which must keep the job order.
 */
function byRevisionAndJobOrder(one: KeyValue, other: KeyValue): number {
  return one.modRevision - other.modRevision || sequenceOf(one) - sequenceOf(other);
}

/**
 * Splits the keys into chunks. A queue group's keys of one revision stay in one chunk, because they can only be ordered
 * by their values, which are fetched per chunk.
 */
function* chunkKeys(listed: readonly SourceKey[]): Generator<readonly SourceKey[], void, undefined> {
  let part: SourceKey[] = [];
  for (const key of listed) {
    const isTied = key.modRevision === part.at(-1)?.modRevision && groupPrefixOf(key.name) !== undefined;
    if (part.length >= VALUES_PER_REQUEST && !isTied) {
      yield part;
      part = [];
    }
    part.push(key);
  }
  if (part.length > 0) yield part;
}

function needsResync({ etcdName }: StoreError): boolean {
  return etcdName === 'Compacted' || etcdName === 'LeaseNotFound';
}

/**
 * Leaves out the keys that one revision creates and deletes, as each message of a channel does. Each would cost a
 * write.
 */
function lastingEvents(events: readonly WatchEvent[]): readonly WatchEvent[] {
  const lasting = new Set(events);
  const created = new Map<string, WatchEvent>();
  for (const event of events) {
    const { key, modRevision, version } = event.keyValue;
    const id = `${modRevision} ${key.toString('latin1')}`;
    const put = created.get(id);
    if (event.type === 'put' && version === 1) created.set(id, event);
    else if (event.type === 'delete' && put !== undefined) for (const one of [put, event]) lasting.delete(one);
  }
  return [...lasting];
}
