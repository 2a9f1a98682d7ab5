/**
 * Reads the backup for a member that is about to create a cluster (replica/src/boot/auto-restore.ts).
 *
 * A bucket that cannot be read makes the member wait, because the member cannot tell whether there is a backup. A
 * backup that is damaged or ambiguous fails the start, because somebody has to choose the moment.
 */

import { setTimeout as delay } from 'node:timers/promises';
import { StoreError } from '@quorate/api';
import { backoffMs } from '@quorate/api/common';
import {
  type Archive,
  ArchiveError,
  BucketError,
  isBackupGrowing,
  openArchive,
  parseTimelineName,
  prepareForNewCluster,
  readCatalog,
  rebuild,
  recordLatestRestore,
  TIMELINES_FOLDER,
} from '@quorate/backup';
import type { BackupOptions } from '@quorate/backup/options';
import type { Tracer } from '@quorate/io';
import type { ReadBackupResult } from '@quorate/replica';
import { randomId } from '../interface/data-directory.js';

const PAUSE_FIRST_MS = 500;
const PAUSE_MAX_MS = 10_000;
const PROGRESS_MS = 5_000;

const UNREADABLE_BUCKET_REASON = 'the bucket cannot be read, so it is unknown whether a backup exists';
const NO_BACKUP_REASON =
  "holds no backup, but one is required: check the URL and the mount, or use 'if-empty' for a cluster's first start";
const ADVICE = 'Nothing was restored: see docs/operating/restoring.md';

export interface LatestBackupOptions {
  readonly backup: BackupOptions;
  /** True to wait while the prefix holds no backup. */
  readonly isRequired: boolean;
  readonly trace: Tracer;
  /** Also receives each new reason to wait. */
  readonly warn?: ((reason: string) => void) | undefined;
  readonly signal?: AbortSignal | undefined;
}

export class LatestBackupReader {
  readonly #options: LatestBackupOptions;
  #retries = 0;
  #lastWaitReason = '';

  constructor(options: LatestBackupOptions) {
    this.#options = options;
  }

  async read(shouldRebuild: boolean): Promise<ReadBackupResult> {
    const { backup, isRequired, signal } = this.#options;
    try {
      // Each attempt opens the bucket anew, so that corrected credentials take effect.
      const waiting = (problem: string): void => this.#reportWaiting(`${UNREADABLE_BUCKET_REASON}: ${problem}`);
      const archive = await openArchive(backup, { mustExist: true, waiting });
      if (!(await hasTimeline(archive, signal))) {
        return isRequired ? await this.#wait(`${backup.url} ${NO_BACKUP_REASON}`) : { kind: 'empty' };
      }
      return shouldRebuild ? await this.#rebuild(archive) : { kind: 'present' };
    } catch (error) {
      if (error instanceof BucketError || (error instanceof ArchiveError && error.kind === 'denied')) {
        return await this.#wait(`${UNREADABLE_BUCKET_REASON}: ${error.message}`);
      }
      if (!(error instanceof ArchiveError)) throw error;
      const message = `the backup cannot be restored: ${error.message}. ${ADVICE}`;
      throw new StoreError('not-opened', 'rejected', message, { cause: error });
    }
  }

  async #rebuild(archive: Archive): Promise<ReadBackupResult> {
    const { signal, trace, backup } = this.#options;

    let reportedAtMs = Number.NEGATIVE_INFINITY;
    const progress = (bytes: number, totalBytes: number, timeline: string): void => {
      if (performance.now() - reportedAtMs < PROGRESS_MS) return;
      reportedAtMs = performance.now();
      trace.event('restoring', { timeline, bytes, totalBytes });
    };

    const rebuilt = await rebuild(archive, { kind: 'latest' }, { signal, progress });
    // A running cluster that this member cannot contact, such as a lone embedded member, can be detected only by its
    // uploads.
    if (await isBackupGrowing(archive, rebuilt, backup.intervalMs, signal)) {
      return await this.#wait(
        'the backup is still growing, so its cluster is still running: stop that cluster, or join it by listing its ' +
          'members in QUORATE_JOIN',
      );
    }

    const report = await prepareForNewCluster(rebuilt);
    const newClusterId = randomId();
    const advice = [
      report.advice,
      ...rebuilt.warnings,
      ...(await recordLatestRestore(archive, rebuilt, newClusterId)),
    ].join('; ');
    const { state, clusterId } = rebuilt;
    return { kind: 'rebuilt', state, clusterId, newClusterId, report: { ...report, advice } };
  }

  #reportWaiting(reason: string): void {
    const { trace, warn } = this.#options;
    trace.event('waiting-to-restore', { reason });
    if (reason !== this.#lastWaitReason) warn?.(reason);
    this.#lastWaitReason = reason;
  }

  async #wait(reason: string): Promise<ReadBackupResult> {
    this.#reportWaiting(reason);
    await delay(backoffMs(this.#retries, PAUSE_FIRST_MS, PAUSE_MAX_MS), undefined, { signal: this.#options.signal });
    this.#retries += 1;
    return { kind: 'again' };
  }
}

/**
 * Whether the prefix has any timeline, even an unfinished or a damaged one. The records are enough, and spare a listing
 * of all files.
 */
async function hasTimeline(archive: Archive, signal: AbortSignal | undefined): Promise<boolean> {
  for await (const page of archive.bucket.list(TIMELINES_FOLDER, '', signal)) {
    if (page.some(({ name }) => parseTimelineName(name) !== undefined)) return true;
  }
  return (await readCatalog(archive, signal)).timelines.length > 0;
}
