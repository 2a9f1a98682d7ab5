/**
 * The steps of a member that starts on an empty disk: it looks for a backup, waits for that backup's owner, rebuilds
 * the latest state, and becomes the owner (docs/internals/backup-format.md). The caller repeats a step that has failed.
 */
import type { ReadBackupResult } from '@quorate/replica';
import type { ClusterAndMemberIds } from '@quorate/wal';
import type { Archive } from '../format/archive.js';
import { hasStopped } from '../format/owner-notes.js';
import { type Catalog, readCatalog, type Timeline } from '../read/catalog.js';
import { isFinished, listFullBackups } from '../read/full-backups.js';
import {
  findReplaced,
  type Generations,
  generationInId,
  nextGeneration,
  readGenerations,
} from '../read/generations.js';
import { hasData } from '../read/lineage.js';
import { checkRestorable } from '../read/restorable.js';
import { hasGrown, isBackupGrowing, recordLatestRestore } from '../rebuild/live-cluster-guard.js';
import { prepareForNewCluster, renewShortLeases } from '../rebuild/new-cluster.js';
import { type RebuildOptions, type RebuildResult, rebuild } from '../rebuild/rebuild.js';
import { deleteTimeline } from '../retention.js';
import { BackupClaim } from './claim.js';
import { OWNER_TIMES, type OwnerIo, within } from './times.js';

const SKIPPED_WARNING =
  'the restore has skipped the timeline of an instance that ended before its first full backup, ' +
  'so any writes of that instance are lost';

export interface EmptyStartOptions extends Pick<RebuildOptions, 'signal' | 'progress' | 'pause'> {
  /** True for a store that lives in the bucket. */
  readonly isInBucket: boolean;
  /** Milliseconds between two uploads of the backup's cluster. */
  readonly intervalMs?: number | undefined;
  newClusterId(): number;
  /** Called with true before each wait for the owner, and with false after it. */
  waitsForOwner(isWaiting: boolean): void;
  warn(warning: string): void;
}

/** `no-backup` means that the prefix held only the remains of a very first start. */
export type RestoreRefusal = 'owned' | 'growing' | 'no-backup';

interface Listing {
  readonly generations: Generations;
  readonly catalog: Catalog;
}

export class EmptyStart {
  /** The id that the new cluster's timeline must get, once take() has succeeded. */
  timeline: string | undefined;
  readonly #options: EmptyStartOptions;
  #hasCheckedKey = false;
  /** True while the last question of restore() was answered. */
  #isOwned = false;
  /** Takes the backup, provided that it is still as the last step has found it. */
  #take: ((own: ClusterAndMemberIds) => Promise<boolean>) | undefined;

  constructor(options: EmptyStartOptions) {
    this.#options = options;
  }

  async hasBackup(io: OwnerIo): Promise<boolean> {
    const { isInBucket, signal } = this.#options;
    this.#take = undefined;
    if (this.#isOwned) return true;

    // A store in a bucket replaces abandoned first starts. To delete them could hit one that has just woken up.
    const generations = await readGenerations(io.archive, signal);
    if (isInBucket ? await findReplaced(io.archive, generations, signal) : generations.size > 0) return true;
    const catalog = await readCatalog(io.archive, signal);
    if (!catalog.timelines.every(isAbandonedStart)) return true;

    this.#take = async (own) => {
      const claim = await this.#ask(io);
      return claim !== undefined && (await this.#takeOver(io, claim, own, { generations, catalog }));
    };
    return false;
  }

  async restore(io: OwnerIo): Promise<ReadBackupResult | RestoreRefusal> {
    const { isInBucket, signal, progress, pause } = this.#options;
    const { archive } = io;
    this.#take = undefined;
    const claim = await this.#ask(io);
    this.#isOwned = claim === undefined;
    if (claim === undefined) return 'owned';

    // A store in a bucket has too many log files to list those before its last full backup.
    const listing = await this.#list(archive, isInBucket);
    const { catalog } = listing;
    if (catalog.timelines.every(isAbandonedStart)) {
      // The members of a new cluster start without take(), and refuse a prefix with another cluster's timeline.
      if (!isInBucket) for (const { id } of catalog.timelines) await deleteTimeline(archive, id, signal);
      return 'no-backup';
    }

    const rebuilt = await rebuild(archive, { kind: 'latest' }, { signal, progress, pause, catalog });
    const { state, clusterId, moment } = rebuilt;
    const wasInBucket = catalog.timelines.some(({ id, notes }) => id === rebuilt.timeline && notes.isInBucket);
    const isStopped = await hasStopped(archive, clusterId, moment.index, signal);
    if (wasInBucket) {
      const hasLaterEntries = !isStopped || (await hasStopped(archive, clusterId, moment.index + 1, signal));
      if (hasLaterEntries) renewShortLeases(rebuilt);
    } else if (!isStopped && (await isBackupGrowing(archive, rebuilt, this.#options.intervalMs, signal))) {
      // A cluster whose release writes no notes answers no question, and shows only by its uploads.
      return 'growing';
    }

    const report = await prepareForNewCluster(rebuilt, io.wallClock.dateMs());
    const newClusterId = this.#options.newClusterId();
    // A store in a bucket has acknowledged nothing that the state lacks, even if it uploads more.
    const losses = wasInBucket ? [] : [report.advice, ...(await recordLatestRestore(archive, rebuilt, newClusterId))];

    this.#take = async (own) => {
      const isTaken = await this.#takeOver(io, claim, own, listing, rebuilt);
      if (isTaken && !(wasInBucket && isInBucket) && skipsCluster(catalog, claim)) this.#options.warn(SKIPPED_WARNING);
      return isTaken;
    };
    const advice = [...losses, ...rebuilt.warnings].join('; ');
    return { kind: 'rebuilt', state, clusterId, newClusterId, report: { ...report, advice } };
  }

  /** Resolves with false if another process was faster, or the backup has changed since the last step. */
  async take(own: ClusterAndMemberIds): Promise<boolean> {
    return (await this.#take?.(own)) === true;
  }

  async #list(archive: Archive, skipsOldLog: boolean): Promise<Listing> {
    const { signal } = this.#options;
    const generations = await readGenerations(archive, signal);
    const replaced = await findReplaced(archive, generations, signal);
    return { generations, catalog: await readCatalog(archive, signal, skipsOldLog ? {} : undefined, replaced) };
  }

  /** Resolves with undefined if another store runs. */
  async #ask(io: OwnerIo): Promise<BackupClaim | undefined> {
    const { signal } = this.#options;
    const waiting = async (): Promise<void> => {
      if (!this.#hasCheckedKey) await this.#refuseWrongKey(io.archive);
      this.#hasCheckedKey = true;
      this.#options.waitsForOwner(true);
    };
    const claim = await BackupClaim.ask(io, { waiting, signal, isRepeated: this.#isOwned });
    this.#options.waitsForOwner(false);
    return claim;
  }

  /** Fails a deployment with the wrong key early, while the old instance still serves. */
  async #refuseWrongKey(archive: Archive): Promise<void> {
    const { catalog } = await this.#list(archive, true);
    const { problem } = await checkRestorable(archive, catalog, { depth: 'listed', signal: this.#options.signal });
    if (problem?.kind === 'wrong-key') throw problem;
  }

  async #takeOver(
    io: OwnerIo,
    claim: BackupClaim,
    own: ClusterAndMemberIds,
    { generations, catalog }: Listing,
    rebuilt?: RebuildResult,
  ): Promise<boolean> {
    const { isInBucket, signal } = this.#options;
    const { archive } = io;
    const skipped = catalog.timelines.filter((timeline) => !hasData(timeline));
    const isUnchanged = async (): Promise<boolean> => {
      const [present, isLonger, ...fulls] = await Promise.all([
        readGenerations(archive, signal),
        rebuilt !== undefined && hasGrown(archive, rebuilt, signal),
        ...skipped.map(({ id }) => listFullBackups(archive, id, signal)),
      ]);
      const hasSameIds = String([...present.keys()]) === String([...generations.keys()]);
      return hasSameIds && !isLonger && !fulls.flat().some(isFinished);
    };

    // Later starts skip all these timelines, so none of their clusters may go on.
    const unmarked = catalog.timelines.filter((one) => one.successors.length === 0 || skipped.includes(one));
    const formerIds = [rebuilt?.clusterId ?? [], unmarked.flatMap(({ record }) => record?.clusterId ?? [])].flat();
    if (!(await claim.take(own, { formerIds, needsNote: isInBucket, isUnchanged }))) return false;

    const next = nextGeneration(archive, generations);
    this.timeline = next.id;
    // Without these notes, the next start only reads more.
    await within(io, OWNER_TIMES.startTimeoutMs, (limit) => next.numberOthers(limit)).catch(() => {});
    return true;
  }
}

/**
 * Whether the timeline is of a very first start that has uploaded nothing that could be restored. A store that had data
 * before its backup began does not count, because an empty store must not replace it.
 */
function isAbandonedStart({ id, record, lastIndex, notes }: Timeline): boolean {
  if (record === undefined || record.parent !== undefined || lastIndex > 0 || notes.ends.length > 0) return false;
  return generationInId(id) !== undefined || record.revision <= 1;
}

/** Whether a cluster has run since the last restore, and has uploaded nothing. */
function skipsCluster({ timelines }: Catalog, claim: BackupClaim): boolean {
  const uploaders = timelines.filter(hasData).map(({ record }) => record?.clusterId);
  return claim.lastClusterIds.some((id) => !uploaders.includes(id));
}
