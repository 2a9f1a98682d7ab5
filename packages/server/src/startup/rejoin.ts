/**
 * Implements QUORATE_REJOIN: when a removed member restarts, it sets its data aside and asks to join again.
 *
 * This helps orchestrators that are unaware of removals: after scaling down and up, Kubernetes restarts a pod on its
 * old volume. The old data is kept until the next rejoin. The old identity stays in the data directory, so the member
 * never bootstraps another cluster.
 *
 *     identity.json -> identity.leaving -> former-identity.json
 *                      the log and the snapshots move; a start after a crash completes the move
 */
import { copyFileSync, existsSync, mkdirSync, readdirSync, realpathSync, renameSync, rmdirSync, rmSync } from 'node:fs';
import path from 'node:path';
import { BOOTSTRAP_LIST_FILE, FORMER_DATA, MEMBER_DATA } from '@quorate/replica';
import { FORMER_IDENTITY_FILE, IDENTITY_FILE } from '@quorate/wal';
import type { Log } from './log.js';
import { syncDirectory } from './sync-directory.js';

const LEAVING_FILE = 'identity.leaving';

/** The outcome of running a member once, from its start to its stop. */
export interface RunOutcome {
  /** The error that stopped the member, or undefined after a requested shutdown. */
  readonly error: Error | undefined;
  readonly wasReady: boolean;
}

/** Whether the member discovered during startup that it had been removed from the cluster. */
export function wasRemovedAtStartup({ error, wasReady }: RunOutcome): boolean {
  return !wasReady && error !== undefined && 'code' in error && error.code === 'removed';
}

/** Whether the member halted because a majority has another state. */
export function haltedAsCorrupt({ error }: RunOutcome): boolean {
  return error !== undefined && 'code' in error && error.code === 'corrupt';
}

export function setAside(given: string, log: Log): void {
  const dir = realpathSync.native(given);
  for (const place of archiveDirsFor(dir)) rmSync(place, { recursive: true, force: true });
  renameSync(path.join(dir, IDENTITY_FILE), path.join(dir, LEAVING_FILE));
  syncDirectory(dir);
  completeSettingAside(dir, log);
}

/** Does nothing unless setAside() has begun in this data directory. */
export function completeSettingAside(given: string, log: Log): void {
  if (!existsSync(`${given}/${LEAVING_FILE}`)) return;

  const dir = realpathSync.native(given);
  const [beside, inside] = archiveDirsFor(dir);
  let kept = beside;
  try {
    moveData(dir, beside);
  } catch (error) {
    // Nothing can move out of a mount point, or into a parent directory that is not writable.
    if (!['EXDEV', 'EACCES', 'EPERM', 'EROFS'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error;
    if (existsSync(beside) && readdirSync(beside).length === 0) rmdirSync(beside);
    kept = inside;
    moveData(dir, inside);
  }

  renameSync(path.join(dir, LEAVING_FILE), path.join(dir, FORMER_IDENTITY_FILE));
  syncDirectory(dir);
  log.warn(
    { kept },
    'this member was removed from its cluster: it asks to join again without its data (QUORATE_REJOIN)',
  );
}

function archiveDirsFor(dir: string): readonly [string, string] {
  return [`${dir}.removed`, path.join(dir, FORMER_DATA)];
}

function moveData(dir: string, kept: string): void {
  // A recursive mkdir would report a read-only file system as ENOENT.
  if (!existsSync(kept)) mkdirSync(kept, { mode: 0o700 });
  for (const name of [...MEMBER_DATA, BOOTSTRAP_LIST_FILE]) {
    if (existsSync(path.join(dir, name))) renameSync(path.join(dir, name), path.join(kept, name));
  }
  copyFileSync(path.join(dir, LEAVING_FILE), path.join(kept, IDENTITY_FILE));
  syncDirectory(kept);
}
