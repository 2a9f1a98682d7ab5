/**
 * Names the backups that rescue.ts saves, and decides what they mean for a member with an empty data directory. A
 * supervisor restarts a program that has lost its directory, and a new store would then hide the loss.
 *
 * | the file beside the directory          | a new store | an automatic restore | joining a cluster |
 * |----------------------------------------|-------------|----------------------|-------------------|
 * | has nothing that the bucket lacks      | refused     | allowed              | allowed           |
 * | has more, or cannot be compared        | refused     | refused              | allowed           |
 */
import { createReadStream } from 'node:fs';
import { readdir, realpath } from 'node:fs/promises';
import path from 'node:path';
import type { BackupOptions } from '@quorate/backup/options';
import { messageOf } from '@quorate/common/message-of';
import { type OpenOptions, restoresBackup } from '../arguments/options.js';
import { readBackupState } from './read-state.js';
import { inspectSnapshot } from './restore.js';

export function rescuedFileName(dir: string, memberId: number): string {
  return `${path.basename(dir)}.rescued-${Date.now()}-${memberId.toString(16)}.db`;
}

export interface RescuedFile {
  readonly file: string;
  /** The reason why the member must not create a cluster, if any. */
  readonly refusal?: string;
}

interface StartingMember extends Pick<OpenOptions, 'backup' | 'restore' | 'signal'> {
  /** Receives the reason while the bucket cannot be read. */
  readonly waiting: (problem: string) => void;
}

/** Returns the newest rescued file, if any. */
export async function findRescuedFile(dataDir: string, member: StartingMember): Promise<RescuedFile | undefined> {
  const { dir, base } = path.parse(await realpath(dataDir).catch(() => dataDir));
  // The member's user need not have permission to list the parent directory.
  const all = await readdir(dir).catch((): string[] => []);
  const names = all.filter((name) => name.startsWith(`${base}.rescued-`) && name.endsWith('.db')).toSorted();
  const newest = names.at(-1);
  if (newest === undefined) return undefined;

  const file = path.join(dir, newest);
  const { backup } = member;
  const mayRestore = restoresBackup(member) && typeof backup === 'object';
  const effect = mayRestore ? await restoreRefusal(file, backup, member) : 'will not create an empty store';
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

async function restoreRefusal(
  file: string,
  backup: BackupOptions,
  { signal, waiting }: StartingMember,
): Promise<string | undefined> {
  try {
    const { currentTimeline, openArchive, readCatalog, rebuild } = await import('@quorate/backup');
    const archive = await openArchive(backup, { mustExist: true, waiting });
    const catalog = await readCatalog(archive, signal);
    // An abandoned timeline can have higher revisions, if an older backup file was restored without a bump.
    const timeline = currentTimeline(catalog);
    const { highestRevision } = timeline instanceof Error ? catalog : timeline;

    const { clusterId, index, revision } = await inspectSnapshot(createReadStream(file));
    if (revision < highestRevision) return undefined;
    if (revision === highestRevision) {
      const refusal = 'will not restore the continuous backup, which may lack the last changes of users';
      if (timeline instanceof Error || timeline.record?.clusterId !== clusterId) return refusal;
      if (index <= timeline.lastIndex) return undefined;
      // Later entries without a revision are changes of users, or mere bookkeeping such as the time of the leases.
      const saved = (await readBackupState(createReadStream(file), 0, () => {})).state.store.auth;
      const uploaded = (await rebuild(archive, { kind: 'latest' }, { catalog, signal })).state.store.auth;
      return saved.revision === uploaded.revision && saved.isEnabled === uploaded.isEnabled ? undefined : refusal;
    }
    return `will not restore the continuous backup, which ends at revision ${highestRevision} instead of ${revision}`;
  } catch (error) {
    return `will not restore the continuous backup, which could not be compared with that file (${messageOf(error)})`;
  }
}
