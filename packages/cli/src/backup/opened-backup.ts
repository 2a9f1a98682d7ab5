/**
 * Opens what `quorate snapshot` reads: a backup of Quorate, a snapshot of etcd, or the data directory of a stopped
 * etcd.
 */

import { stat } from 'node:fs/promises';
import { etcdDatabaseIn, openEtcdBackup, type Viewing } from '@quorate/backup/etcd';
import { nodePlatform } from '@quorate/io/node';
import {
  inspectSnapshot,
  type RestoreOptions,
  type RestoreResult,
  restore,
  type SnapshotSummary,
  StoreError,
} from '@quorate/member';
import { restoreConverted } from '@quorate/member/starting';
import { archiveProblemOf } from '@quorate/server/config';
import { type SnapshotHeader, SnapshotUnframer, WalError } from '@quorate/wal';
import { CliFailure, type CliIo, EXIT } from '../common/io.js';
import { type ProgressLine, withProgress } from '../common/progress.js';
import { isBoltFile, readFileStream, withFileErrors } from './snapshot-file.js';

export interface OpenedBackup {
  readonly format: 'quorate' | 'etcd';
  readonly header: SnapshotHeader;
  /** Size of the file. */
  readonly bytes: number;
  /** Whether etcd's database may lack writes of its log. */
  readonly mayLag?: boolean;
  /** Yields the content as a Quorate backup, once. */
  readonly pieces: AsyncIterable<Uint8Array>;
  /** Restores the backup into a data directory. Use either this or `pieces`, not both. */
  readonly restore: (options: Omit<RestoreOptions, 'source'>) => Promise<RestoreResult>;
}

/**
 * Opens the backup and runs `use` with a progress display. Rejects with a CliFailure that names the file and says what
 * is wrong.
 */
export function withBackup<T>(
  io: CliIo,
  source: string,
  label: string,
  use: (backup: OpenedBackup, progress: ProgressLine) => Promise<T>,
  viewing?: Viewing,
): Promise<T> {
  const work = withProgress(io, { label: 'checking the backup' }, async (progress) => {
    const file = etcdDatabaseIn(source) ?? source;
    const bytes = await sizeOf(file);
    if (!(await isBoltFile(file))) {
      const header = await readHeader(file);
      progress.begin({ label, unit: 'bytes', total: bytes });
      const pieces = progress.trackBytes(readFileStream(file));
      const restoreFile: OpenedBackup['restore'] = (options) => restore({ ...options, source: pieces });
      return await use({ format: 'quorate', header, bytes, pieces, restore: restoreFile }, progress);
    }

    const backup = await openEtcdBackup(source, viewing);
    try {
      progress.begin({ label, unit: 'bytes' });
      const pieces = progress.trackBytes(backup.pieces());
      const convert: OpenedBackup['restore'] = (options) =>
        restoreConverted({ ...options, source: progress.trackBytes(backup.state()) }, backup);
      const { header, mayLag } = backup;
      const result = await use({ format: 'etcd', header, bytes, mayLag, pieces, restore: convert }, progress);
      for (const warning of backup.warnings()) io.err(`quorate: warning: ${warning}\n`);
      return result;
    } finally {
      await backup.close();
    }
  });
  return withFileErrors(source, work);
}

/** Reads and checks the whole backup. */
export async function inspectBackup(
  backup: OpenedBackup,
  source: string,
  skipHashCheck: boolean,
): Promise<SnapshotSummary> {
  const summary = await inspectSnapshot(backup.pieces);
  if (!summary.hasDigest && !skipHashCheck) {
    const message =
      `${source}: the trailing SHA-256 checksum is missing: the file is truncated, ` +
      "or is a member's internal snapshot (use --skip-hash-check to accept such a snapshot)";
    throw new CliFailure(EXIT.failed, message);
  }
  return { ...summary, bytes: backup.bytes };
}

async function sizeOf(file: string): Promise<number> {
  const found = await stat(file);
  if (found.isFile()) return found.size;
  const why = found.isDirectory()
    ? 'is a directory, but not an etcd data directory (member/snap/db not found). ' +
      'A Quorate data directory does not need to be restored: see docs/operating/growing.md'
    : 'is not a regular file: save the backup to a file first, because it must be read twice';
  throw new CliFailure(EXIT.failed, `${file} ${why}`);
}

/** Reads only the beginning of the file, without verifying the rest. */
async function readHeader(file: string): Promise<SnapshotHeader> {
  const reader = new SnapshotUnframer(nodePlatform, 'the snapshot', () => undefined);
  let packing: string | undefined;

  try {
    for await (const piece of readFileStream(file)) {
      packing ??= archiveProblemOf(piece);
      reader.push(piece);
      if (reader.header !== undefined) break;
    }
    return reader.header ?? reader.finish();
  } catch (error) {
    if (!(error instanceof WalError)) throw error;
    const problem = packing === undefined ? `cannot be used: ${error.message}` : packing;
    throw new StoreError('invalid-argument', 'invalid', `the snapshot ${problem}`);
  }
}
