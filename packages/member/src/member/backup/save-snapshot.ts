/** Saves the state of a member in this process as a backup file. */

import { stat } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { StoreError } from '@quorate/api';
import { messageOf } from '@quorate/common/message-of';
import { withDigestTrailer } from '@quorate/etcd-files/seal';
import { nextIteration } from '@quorate/io/node';
import { invalid } from '@quorate/store/common';
import { type MemberExecutor, type StateSnapshot } from '../interface/api.js';
import { isMemberError } from '../interface/member-errors.js';
import type { SnapshotSummary } from '../start/restore.js';
import { writeSnapshotFile } from './snapshot-file.js';

export async function saveSnapshot(
  executor: MemberExecutor,
  file: string,
  overwrite: boolean,
): Promise<SnapshotSummary> {
  await requireReplaceable(file, overwrite);
  if ((await stat(dirname(file)).catch((error: NodeJS.ErrnoException) => error.code)) === 'ENOENT') {
    // The system cannot follow `missing/../x.db`. A missing folder is no link, so the path can be shortened as text.
    if (resolve(file) !== file) return await saveSnapshot(executor, resolve(file), overwrite);
    throw invalid(`cannot save the snapshot: the directory ${dirname(file)} does not exist`);
  }

  const snapshot = executor.snapshot();
  try {
    const pieces = withDigestTrailer(piecesOf(snapshot));
    // Another process may create the file during the save.
    return await writeSnapshotFile(pieces, file, () => requireReplaceable(file, overwrite));
  } catch (error) {
    throw isMemberError(error) ? error : diskError(file, error);
  } finally {
    snapshot.release();
  }
}

function diskError(file: string, cause: unknown): StoreError {
  return new StoreError('disk', 'rejected', `cannot save the snapshot as ${file}: ${messageOf(cause)}`, { cause });
}

/**
 * An existing file may be the only good backup of a store that has lost its data. An empty file, as from mktemp, is
 * no backup.
 */
async function requireReplaceable(file: string, overwrite: boolean): Promise<void> {
  const present = await stat(file).catch((error: NodeJS.ErrnoException) =>
    error.code === 'ENOENT' ? undefined : Promise.reject(diskError(file, error)),
  );
  // The backup replaces the file by a rename, which would also replace a device such as /dev/null.
  if (present?.isFile() === false) throw invalid(`cannot save the snapshot: ${file} is not a regular file`);
  if (present === undefined || present.size === 0 || overwrite) return;
  throw invalid(
    `cannot save the snapshot: ${file} already exists; give each backup a new name, or pass { overwrite: true }`,
  );
}

async function* piecesOf(snapshot: StateSnapshot): AsyncGenerator<Uint8Array> {
  for (let piece = snapshot.next(); piece !== undefined; piece = snapshot.next()) {
    yield piece;
    // An empty piece causes no disk write, so a series of them would keep the member from serving.
    if (piece.length === 0) await nextIteration();
  }
}
