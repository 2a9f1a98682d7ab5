/**
 * Saves the memory of a member that stops without its files, as a backup outside the data directory. Every member does
 * so, because one cleanup may reach all machines. rescued-files.ts says how the backup affects the next start.
 *
 * The work blocks the thread on purpose: a program may exit at its first failed call, and would take the only copy of
 * the data with it.
 *
 * The backup begins within two seconds of the removal, so a process that ends earlier saves none. A clean stop also
 * ends here after 20 s without progress in replacing lost files. A directory that has lost only its lock file is still
 * complete. A directory that was moved to another disk is a copy, and may lack the last writes, which the backup has.
 *
 * In a shared directory, every process gets the error as the warning QUORATE_BACKGROUND. Calls wait until their
 * deadline for the directory to return. If the backup is deleted and a restarted process creates an empty store there,
 * the others warn, and use that store.
 */
import { createHash } from 'node:crypto';
import { closeSync, fsyncSync, openSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { messageOf } from '@quorate/common/message-of';
import { paddingAfter } from '@quorate/etcd-files/seal';
import { operatingSystem } from '@quorate/io/node';
import type { ReplicatedState } from '@quorate/replica';
import type { ClusterAndMemberIds } from '@quorate/wal';
import { backupOf } from './executor.js';
import { rescuedFileName } from './start/rescued-files.js';

export interface RescuedMember extends ClusterAndMemberIds {
  readonly dir: string;
  readonly name: string;
  readonly peerAddress: string;
  /** Index of the log's last entry at the member's start. */
  readonly startIndex: number;
}

const REPLACE_ADVICE =
  'If other members still have the data, follow "Replace a lost disk" in docs/operating/membership.md';
const RESTORE_ADVICE =
  'Restore only if all members have lost it, and use only the newest backup: the one with the highest revision in `quorate snapshot status`. ' +
  'Under quorate-etcd, follow "Restore several members at once" in docs/operating/restoring.md with that backup';

/** Returns the advice for the operator. After a backup, its last words are the command that restores the backup. */
export function rescue(state: ReplicatedState, member: RescuedMember): string {
  const { dir, memberId, name, peerAddress, startIndex } = member;
  const isAlone = state.config.voters.every((id) => id === memberId);
  const peerUrls = state.memberList.get(memberId)?.peerUrls?.join() || `http://${peerAddress}`;
  const flags = [
    '--data-dir',
    dir,
    '--name',
    name,
    ...(peerAddress ? ['--initial-advertise-peer-urls', peerUrls] : []),
  ];

  const held = isAlone ? 'Every write acknowledged so far' : "This member's data";
  const when = isAlone
    ? 'If you need it'
    : `${REPLACE_ADVICE}. ${RESTORE_ADVICE}. Otherwise, if this backup is the newest`;
  const saved = state.appliedIndex < startIndex ? 'The member was still starting, so only a part of its data' : held;

  const failures: string[] = [];
  for (const folder of new Set([dirname(dir), tmpdir()])) {
    const file = join(folder, rescuedFileName(dir, memberId));
    try {
      writeBackup(file, state, member);
      const location =
        failures.length === 0
          ? 'next to the directory'
          : `in the temporary directory, so copy it soon (${failures[0]})`;
      const command = ['quorate', 'snapshot', 'restore', file, ...flags].map(shellWord).join(' ');
      return `${saved} is in a backup ${location}. ${when}, keep the member stopped, set aside anything in the directory, and run: ${command}`;
    } catch (error) {
      failures.push(messageOf(error));
    }
  }

  const advice = isAlone ? 'Unless the directory was moved, restore an earlier backup' : REPLACE_ADVICE;
  return `No backup could be saved (${failures.join('; ')}). ${advice}`;
}

function writeBackup(file: string, state: ReplicatedState, { clusterId, memberId }: ClusterAndMemberIds): void {
  const fd = openSync(file, 'wx', 0o600);
  try {
    const backup = backupOf({ clusterId, memberId }, state);
    const digest = createHash('sha256');
    let bytes = 0;
    for (let piece = backup.next(); piece !== undefined; piece = backup.next()) {
      writeFileSync(fd, piece);
      digest.update(piece);
      bytes += piece.length;
    }

    const padding = paddingAfter(bytes);
    writeFileSync(fd, Buffer.concat([padding, digest.update(padding).digest()]));
    fsyncSync(fd);
  } catch (error) {
    rmSync(file, { force: true });
    throw error;
  } finally {
    closeSync(fd);
  }
}

function shellWord(word: string): string {
  if (/^[\w./:@-]+$/.test(word)) return word;
  return operatingSystem().hasBatchFiles ? `"${word}"` : `'${word.replaceAll("'", "'\\''")}'`;
}
