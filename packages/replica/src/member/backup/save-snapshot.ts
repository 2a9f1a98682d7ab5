/** Saves the state of a member in this process as a backup file. */
import { createReadStream } from 'node:fs';
import { link, realpath, rename, stat } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { messageOf } from '@quorate/api/common';
import { withDigestTrailer } from '@quorate/etcd-files/seal';
import { nextIteration, nodePlatform } from '@quorate/io/node';
import { type SnapshotHeader, SnapshotUnframer } from '@quorate/wal';
import { invalidArgument } from '../arguments/kinds.js';
import { type MemberDoor, QuorateError, type StateSnapshot } from '../interface/api.js';
import type { SnapshotSummary } from '../start/restore.js';
import { writeSnapshotFile } from './snapshot-file.js';

/** Returns the index of the cluster's latest write. */
type LatestIndex = () => Promise<number>;

export async function saveSnapshot(door: MemberDoor, file: string, latestIndex: LatestIndex): Promise<SnapshotSummary> {
  // The backup replaces the file by a rename, which would also replace a device such as /dev/null.
  const present = await stat(file).catch(() => undefined);
  if (present?.isFile() === false) throw invalidArgument(`cannot save the snapshot: ${file} is not a regular file`);
  if ((await stat(dirname(file)).catch((error: NodeJS.ErrnoException) => error.code)) === 'ENOENT') {
    // The system cannot follow `missing/../x.db`. A missing folder is no link, so the path can be shortened as text.
    if (resolve(file) !== file) return await saveSnapshot(door, resolve(file), latestIndex);
    throw invalidArgument(`cannot save the snapshot: the directory ${dirname(file)} does not exist`);
  }

  const snapshot = door.snapshot();
  try {
    const pieces = withDigestTrailer(piecesOf(snapshot));
    return await writeSnapshotFile(pieces, file, (summary) => keepIrreplaceable(file, summary, latestIndex));
  } catch (error) {
    if (error instanceof QuorateError) throw error;
    const message = `cannot save the snapshot as ${file}: ${messageOf(error)}`;
    throw new QuorateError('disk', 'rejected', message, { cause: error });
  } finally {
    snapshot.release();
  }
}

/**
 * Keeps a backup that the new one does not continue. A restored store has another cluster id, and repeats the scheduled
 * run that saved its backup. An emptied or rolled-back store may have the same id, and a lower index.
 */
async function keepIrreplaceable(file: string, saved: SnapshotSummary, latestIndex: LatestIndex): Promise<void> {
  const earlier = await headerOf(file);
  if (earlier === undefined) return;

  // Another member may have saved newer writes during this save. The store has those too.
  const { index } = earlier.metadata;
  const isSameCluster = earlier.ids.clusterId === saved.clusterId;
  if (isSameCluster && (index <= saved.index || index <= (await latestIndex().catch(() => 0)))) return;

  // A link replaces nothing, even if another member has just saved to this file. Some file systems have no links.
  const real = await realpath(file);
  const kept = `${real}.${earlier.ids.clusterId.toString(16)}-${index}`;
  await link(real, kept).catch(async (error: NodeJS.ErrnoException) => {
    if (error.code !== 'EEXIST') await rename(real, kept);
  });
}

/** Returns undefined if the file is missing, or is no backup of Quorate. Rejects if the file cannot be read. */
async function headerOf(file: string): Promise<SnapshotHeader | undefined> {
  const unframer = new SnapshotUnframer(nodePlatform, file, () => {});
  try {
    for await (const piece of createReadStream(file)) {
      unframer.push(piece as Buffer);
      if (unframer.header !== undefined) break;
    }
  } catch (error) {
    // A backup that is damaged after its header still has one, so only the system's errors count.
    const { syscall, code } = error as NodeJS.ErrnoException;
    if (syscall !== undefined && code !== 'ENOENT') throw error;
  }
  return unframer.header;
}

async function* piecesOf(snapshot: StateSnapshot): AsyncGenerator<Uint8Array> {
  for (let piece = snapshot.next(); piece !== undefined; piece = snapshot.next()) {
    yield piece;
    // An empty piece causes no disk write, so a series of them would keep the member from serving.
    if (piece.length === 0) await nextIteration();
  }
}
