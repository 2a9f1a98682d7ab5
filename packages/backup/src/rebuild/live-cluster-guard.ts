/** Guards a restore of the latest moment against a cluster that still writes the backup, now or later. */

import { setTimeout as delay } from 'node:timers/promises';
import { messageOf } from '@quorate/common/message-of';
import { BACKUP_INTERVAL_MS } from '../common/options.js';
import type { Archive } from '../format/archive.js';
import { recordRestore } from '../format/notes.js';
import { findLogEnd } from '../read/log-runs.js';
import type { RebuildResult } from './rebuild.js';

/** Milliseconds allowed for an upload in progress, and the longest wait for a running cluster's next upload. */
const UPLOAD_ALLOWANCE_MS = 500;
const UPLOAD_WAIT_MAX_MS = 30_000;
const RECORD_RESTORE_TIMEOUT_MS = 5_000;

/**
 * Whether a cluster still uploads after `latest`. The function waits for a next upload only if `latest` is at most a
 * few intervals old.
 */
export async function isBackupGrowing(
  archive: Archive,
  latest: RebuildResult,
  intervalMs: number = BACKUP_INTERVAL_MS.default,
  signal?: AbortSignal,
): Promise<boolean> {
  const quietMs = Math.min(UPLOAD_WAIT_MAX_MS, 2 * intervalMs + UPLOAD_ALLOWANCE_MS);
  const waitMs = Math.min(quietMs, latest.moment.timeMs + quietMs - Date.now());
  if (waitMs > 0) await delay(waitMs, undefined, { signal });
  return await hasGrown(archive, latest, signal);
}

export async function hasGrown(archive: Archive, latest: RebuildResult, signal?: AbortSignal): Promise<boolean> {
  const { index } = latest.moment;
  return (await findLogEnd(archive, latest.timeline, index, signal)).index > index;
}

/**
 * Records the restore in the bucket, so that the new cluster notices the old one's later writes. A failure gives a
 * warning and no error, because a restore must work with credentials that may only read.
 */
export async function recordLatestRestore(
  archive: Archive,
  latest: RebuildResult,
  newClusterId: number,
): Promise<string[]> {
  const note = { index: latest.moment.index, lastIndex: latest.lastIndex, clusterId: newClusterId };
  try {
    await recordRestore(archive, latest.timeline, note, AbortSignal.timeout(RECORD_RESTORE_TIMEOUT_MS));
    return [];
  } catch (error) {
    return [
      `failed to record the restore in the bucket (${messageOf(error)}), so writes that the old cluster accepts before the new one starts will go unreported: make sure that the old cluster is stopped`,
    ];
  }
}
