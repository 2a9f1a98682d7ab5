/**
 * Writes a large file, and syncs it periodically. Otherwise gigabytes would accumulate in the kernel's cache and reach
 * the disk at once, and a member that shares the disk would wait for them in each sync of its log.
 */
import type { FileHandle } from 'node:fs/promises';

/**
 * Bytes per write. The caller verifies one such buffer while the sender fills the rest of the stream's flow-control
 * window.
 */
const WRITE_BYTES = 256 * 1024;
/** Bytes after which the next sync begins, unless one is still running. */
const SYNC_BYTES = 4 * 1024 * 1024;
/** Bytes that may be written during one sync. A disk with slow syncs thus gets fewer and larger ones. */
export const SYNC_BYTES_MAX: number = 32 * 1024 * 1024;

/**
 * Yields the bytes that it writes, each buffer valid until the caller asks for the next. The file is durable when the
 * generator ends.
 */
export async function* writeWithPeriodicSync(
  pieces: AsyncIterable<Uint8Array>,
  file: Pick<FileHandle, 'writeFile' | 'datasync' | 'sync'>,
): AsyncGenerator<Uint8Array, void> {
  let writing = Promise.resolve();
  let syncing: Promise<void> | undefined;
  let unsyncedBytes = 0;
  const sync = async (): Promise<void> => {
    await file.datasync();
    // A failed sync stays in `syncing` until it is awaited, because the kernel reports a lost write only once.
    syncing = undefined;
  };

  try {
    for await (const buffer of coalesceChunks(pieces)) {
      await writing;
      if (unsyncedBytes >= SYNC_BYTES_MAX) await syncing;
      if (unsyncedBytes >= SYNC_BYTES && syncing === undefined) {
        unsyncedBytes = 0;
        syncing = suppressUnhandledRejection(sync());
      }

      writing = suppressUnhandledRejection(file.writeFile(buffer));
      unsyncedBytes += buffer.length;
      yield buffer;
    }

    await writing;
    await syncing;
    await file.sync();
  } finally {
    await Promise.allSettled([writing, syncing]);
  }
}

/** Keeps an early failure from counting as an unhandled rejection. */
function suppressUnhandledRejection(work: Promise<void>): Promise<void> {
  work.catch(() => {});
  return work;
}

/** Copies the pieces into two alternating buffers, so that one fills while the other is written. */
async function* coalesceChunks(pieces: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void> {
  let [buffer, spare] = [new Uint8Array(WRITE_BYTES), new Uint8Array(WRITE_BYTES)];
  let usedBytes = 0;
  for await (const piece of pieces) {
    for (let at = 0; at < piece.length; ) {
      const part = piece.subarray(at, at + WRITE_BYTES - usedBytes);
      buffer.set(part, usedBytes);
      usedBytes += part.length;
      at += part.length;
      if (usedBytes < WRITE_BYTES) break;
      yield buffer;
      [buffer, spare, usedBytes] = [spare, buffer, 0];
    }
  }

  if (usedBytes > 0) yield buffer.subarray(0, usedBytes);
}
