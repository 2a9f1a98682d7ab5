/** Finds out whether the cluster that writes a backup is still alive, by waiting for its next upload. */
import { setTimeout as delay } from 'node:timers/promises';
import { type Archive, logEnd } from '@quorate/archive';
import { BACKUP_INTERVAL_MS } from '../member/arguments/backup-options.js';
import type { Rebuilt } from './rebuild.js';

/** Allowance for an upload that is under way, and the limit of the wait for a living writer's next upload. */
const UPLOAD_MS = 500;
const QUIET_MAX_MS = 30_000;

/** `latest` is the rebuilt latest moment. The function waits only if that moment is a few intervals old at most. */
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
