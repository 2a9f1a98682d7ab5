/** Writes the backup files of `quorate snapshot save` and `saveSnapshot()`. */
import { randomInt } from 'node:crypto';
import { open, realpath, rename, rm } from 'node:fs/promises';
import path from 'node:path';
import { isBolt } from '@quorate/etcd-files/bolt-format';
import { datasyncHandle, syncHandle } from '@quorate/io/node';
import { inspectSnapshot, type SnapshotSummary } from '../start/restore.js';
import { writeWithPeriodicSync } from './syncing-writer.js';

/**
 * Writes a backup under a temporary name until it is complete, verified and durable, and deletes it on failure. `check`
 * runs just before the backup replaces the file, and throws if the backup must not be kept.
 */
export async function writeSnapshotFile(
  pieces: AsyncIterable<Uint8Array>,
  given: string,
  check?: (summary: SnapshotSummary) => void | Promise<void>,
): Promise<SnapshotSummary> {
  // Resolve symlinks, so that the backup replaces the linked file and not the link itself. A new file needs the real
  // path of its directory, because path.join() would take `link/..` for the directory that contains the link.
  const file = await realpath(given).catch(async () =>
    path.join(await realpath(path.dirname(given)), path.basename(given)),
  );
  const folder = path.dirname(file);
  // The number is random, because one process may save to the same file twice at once.
  const temporary = path.join(folder, `.${path.basename(file)}.${randomInt(2 ** 32)}.part`);

  try {
    const summary = await writeAndInspect(pieces, temporary);
    await check?.(summary);
    await rename(temporary, file);
    await syncDirectory(folder);
    return summary;
  } finally {
    await rm(temporary, { force: true });
  }
}

async function writeAndInspect(pieces: AsyncIterable<Uint8Array>, file: string): Promise<SnapshotSummary> {
  // Let only the owner read the backup file, because it contains all of the store's data.
  const handle = await open(file, 'wx', 0o600);
  const written = writeWithPeriodicSync(pieces, {
    writeFile: (bytes) => handle.writeFile(bytes),
    datasync: () => datasyncHandle(handle),
    sync: () => syncHandle(handle),
  });

  try {
    const next = await written.next();
    const first = next.done === true ? new Uint8Array(0) : next.value;
    if (!isBolt(first)) return await inspectStream(first, written);
    // An etcd database cannot be parsed as a stream, so write the whole file before checking it.
    while ((await written.next()).done !== true);
  } finally {
    await written.return();
    await handle.close();
  }
  return await inspectEtcdFile(file);
}

/** Rethrows a failure of the connection or the disk as it is. inspectSnapshot() would report a damaged backup. */
async function inspectStream(first: Uint8Array, rest: AsyncIterable<Uint8Array>): Promise<SnapshotSummary> {
  let failure: unknown;
  async function* whole(): AsyncGenerator<Uint8Array> {
    try {
      yield first;
      yield* rest;
    } catch (error) {
      failure = error;
      throw error;
    }
  }

  try {
    return await inspectSnapshot(whole());
  } catch (error) {
    throw failure ?? error;
  }
}

async function inspectEtcdFile(file: string): Promise<SnapshotSummary> {
  const backup = await (await import('@quorate/backup/etcd')).openEtcdBackup(file);
  try {
    return await inspectSnapshot(backup.pieces());
  } finally {
    await backup.close();
  }
}

/** Syncs the directory to make the file's directory entry durable. Some platforms neither support nor need this. */
async function syncDirectory(folder: string): Promise<void> {
  const handle = await open(folder, 'r');
  try {
    await syncHandle(handle);
  } catch (error) {
    if (!['EINVAL', 'EPERM', 'EISDIR', 'ENOTSUP'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error;
  } finally {
    await handle.close();
  }
}
