/**
 * Names the backups that rescue.ts saves, and decides what they mean for a server with an empty data directory. A
 * supervisor restarts a server that has lost its directory, and a new store would then hide the loss.
 *
 * | the file beside the directory            | a new store | an automatic restore | joining a cluster |
 * |------------------------------------------|-------------|----------------------|-------------------|
 * | was saved after a request to stop        | warning     | warning              | warning           |
 * | has no later revision than the bucket    | refused     | warning              | warning           |
 * | has a later one, or cannot be compared   | refused     | refused              | warning           |
 */
import { createReadStream } from 'node:fs';
import { readdir, realpath } from 'node:fs/promises';
import path from 'node:path';
import { messageOf } from '@quorate/api/common';
import type { BackupOptions } from '@quorate/backup/options';
import { inspectSnapshot } from './start/restore.js';

const STOPPED_SUFFIX = '.stopped.db';

export function rescuedFileName(dir: string, memberId: number, isStopping: boolean): string {
  return `${path.basename(dir)}.rescued-${Date.now()}-${memberId.toString(16)}${isStopping ? STOPPED_SUFFIX : '.db'}`;
}

export interface RescuedFile {
  readonly file: string;
  /** The reason why the server must not create a cluster, if any. */
  readonly refusal?: string;
}

interface RestoreSource {
  readonly backup: BackupOptions;
  readonly signal: AbortSignal;
  /** Receives the reason while the bucket cannot be read. */
  readonly waiting: (problem: string) => void;
}

/** Returns the rescued file that matters, if any. `restoreFrom` is the backup of a server that restores by itself. */
export async function findRescuedFile(dataDir: string, restoreFrom?: RestoreSource): Promise<RescuedFile | undefined> {
  const { dir, base } = path.parse(await realpath(dataDir).catch(() => dataDir));
  // The member's user need not have permission to list the parent directory.
  const all = await readdir(dir).catch((): string[] => []);
  const names = all.filter((name) => name.startsWith(`${base}.rescued-`) && name.endsWith('.db')).toSorted();
  const newest = names.findLast((name) => !name.endsWith(STOPPED_SUFFIX)) ?? names.at(-1);
  if (newest === undefined) return undefined;

  const file = path.join(dir, newest);
  if (file.endsWith(STOPPED_SUFFIX)) return { file };
  const effect = restoreFrom === undefined ? 'will not create an empty store' : await restoreRefusal(file, restoreFrom);
  if (effect === undefined) return { file };

  const refusal =
    `this member lost its data directory and saved the data in ${file}, so it ${effect}. ` +
    'If other members still have the data, replace the member ("Replace a lost disk" in docs/operating/membership.md; ' +
    'under quorate-etcd, remove and add it, and start it with --initial-cluster-state existing). ' +
    'Only if all members have lost it, stop this one, set aside anything in its directory, ' +
    'and run the `quorate snapshot restore` command that the member logged at the time ' +
    '("A removed directory" in docs/operating/emergencies/member-differs.md). ' +
    'To discard that data, delete the file and restart the member';
  return { file, refusal };
}

/** An embedded store only warns, because tests remove the directories of open stores and open them again. */
export async function warnOfRescuedFile(dataDir: string): Promise<void> {
  const { file } = (await findRescuedFile(dataDir)) ?? {};
  if (file === undefined) return;
  const advice =
    'to get that data back, see "A removed directory" in docs/operating/emergencies/member-differs.md. ' +
    'Delete the file only if you do not need the data';
  process.emitWarning(`this store is starting without its earlier data, which is in ${file}: ${advice}`, {
    code: 'QUORATE_DIRECTORY',
  });
}

async function restoreRefusal(file: string, { backup, signal, waiting }: RestoreSource): Promise<string | undefined> {
  try {
    const { currentTimeline, openArchive, readCatalog } = await import('@quorate/backup');
    const archive = await openArchive(backup, { mustExist: true, waiting });
    const catalog = await readCatalog(archive, signal);
    // An abandoned timeline can have higher revisions, if an older backup file was restored without a bump.
    const timeline = currentTimeline(catalog);
    const { highestRevision } = timeline instanceof Error ? catalog : timeline;

    const { revision } = await inspectSnapshot(createReadStream(file));
    if (revision <= highestRevision) return undefined;
    return `will not restore the continuous backup, which ends at revision ${highestRevision} instead of ${revision}`;
  } catch (error) {
    return `will not restore the continuous backup, which could not be compared with that file (${messageOf(error)})`;
  }
}
