/** Guards a restore of the latest moment against a cluster that still writes the backup, now or later. */

import { setTimeout as delay } from 'node:timers/promises';
import { messageOf } from '@quorate/api/common';
import { BACKUP_INTERVAL_MS } from '../common/options.js';
import type { Archive } from '../format/archive.js';
import { noteRestored } from '../format/notes.js';
import { logEnd } from '../read/runs.js';
import type { Rebuilt } from './rebuild.js';

/** Milliseconds allowed for an upload in progress, and the longest wait for a running cluster's next upload. */
const UPLOAD_MS = 500;
const QUIET_MAX_MS = 30_000;
const NOTE_MS_MAX = 5_000;

/** Whether a cluster still uploads after `latest`. The function waits for a next upload only if `latest` is at most a few intervals old. */
export async function isGrowing(
  archive: Archive,
  latest: Rebuilt,
  intervalMs: number = BACKUP_INTERVAL_MS.default,
  signal?: AbortSignal,
): Promise<boolean> {
  const quietMs = Math.min(QUIET_MAX_MS, 2 * intervalMs + UPLOAD_MS);
  const { index, timeMs } = latest.moment;
  const youthMs = Math.min(quietMs, timeMs + quietMs - Date.now());
  if (youthMs > 0) await delay(youthMs, undefined, { signal });
  return (await logEnd(archive, latest.timeline, index, signal)).index > index;
}

/**
 * Records the restore in the bucket, so that the new cluster notices the old one's later writes. A failure gives a warning and no error,
 * because a restore must work with credentials that may only read.
 */
export async function noteLatest(archive: Archive, latest: Rebuilt, newClusterId: number): Promise<string[]> {
  const note = { index: latest.moment.index, lastIndex: latest.lastIndex, clusterId: newClusterId };
  try {
    await noteRestored(archive, latest.timeline, note, AbortSignal.timeout(NOTE_MS_MAX));
    return [];
  } catch (error) {
    return [
      `the restore could not be noted in the bucket (${messageOf(error)}), so nothing will report writes that the old cluster accepts before the new one starts: make sure that it is stopped`,
    ];
  }
}
