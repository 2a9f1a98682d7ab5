/** Writes whole buffers to a file, and reserves space with zeros. */
import { fdatasync, write, writev } from 'node:fs';
import { realSetImmediate, realSetTimeout } from '../system/timers.js';

/** A node:fs callback. On success, Node.js passes null as the error and Deno passes undefined. */
export type FileCallback = (error?: Error | null) => void;

/** Maximum number of buffers per writev() call: IOV_MAX on Linux and macOS. */
const CHUNKS_MAX = 1024;
/**
 * Chunk size for filling a file with zeros. Each chunk is synced separately, so that a concurrent sync of the log waits
 * for at most one chunk. After each chunk, the filling pauses for as long as that chunk's sync took.
 */
const ZEROS_BYTES: number = 1024 * 1024;
/**
 * Default size of one write when a log file is filled with zeros. Writes grow larger only after a slow write (see
 * PIECE_MS).
 *
 * Small writes of zeros make later log appends cheaper. Linux caches a file in blocks (folios) as large as the write
 * that created them, and a synced append must process the whole block that it touches. An append needs a third less CPU
 * time with 64 KiB blocks than with 1 MiB blocks.
 */
const PIECE_BYTES: number = 64 * 1024;
/**
 * Expected milliseconds for one write of zeros. A slower write suggests a busy event loop, so the next write grows in
 * proportion to keep the file filling fast enough. Example: after a write that took 3 * PIECE_MS, the next write has
 * 3 * PIECE_BYTES.
 */
const PIECE_MS = 0.75;

let zeros: Uint8Array | undefined;

/** Writes all chunks, starting at `offset`. One system call may write only a part of them. */
export function writeAll(fd: number, offset: number, chunks: readonly Uint8Array[], finished: FileCallback): void {
  const filled = chunks.filter((chunk) => chunk.length > 0);
  const [first] = filled;
  if (first === undefined) {
    realSetImmediate(finished, null);
    return;
  }

  const onWritten = (error: Error | null | undefined, written: number): void => {
    if (error) {
      finished(error);
      return;
    }
    const rest = dropBytes(filled, written);
    if (rest.length === 0) finished(null);
    else if (written === 0) finished(new Error('the write returned 0 bytes without an error'));
    else writeAll(fd, offset + written, rest, finished);
  };

  // The log usually writes a single buffer. For that case use write(), which has less overhead than writev().
  if (filled.length === 1) write(fd, first, 0, first.length, offset, onWritten);
  else writev(fd, filled.slice(0, CHUNKS_MAX), offset, onWritten);
}

function dropBytes(chunks: readonly Uint8Array[], count: number): readonly Uint8Array[] {
  let left = count;
  for (const [position, chunk] of chunks.entries()) {
    if (left < chunk.length) return [chunk.subarray(left), ...chunks.slice(position + 1)];
    left -= chunk.length;
  }
  return [];
}

/**
 * Writes zeros one piece at a time, so that writes to the log always find a free thread in Node's pool.
 *
 * Each piece takes at least one event loop iteration, so a busy event loop slows this function down. To compensate, the
 * function then writes larger pieces: the next log file must be ready before the current one is full.
 */
function writeZeros(fd: number, offset: number, end: number, pieceBytes: number, finished: FileCallback): void {
  zeros ??= new Uint8Array(ZEROS_BYTES);
  const pieceEnd = Math.min(offset + pieceBytes, end);
  const startedMs = performance.now();
  writeAll(fd, offset, [zeros.subarray(0, pieceEnd - offset)], (error) => {
    if (error || pieceEnd === end) {
      finished(error);
      return;
    }
    const times = Math.max(1, Math.round((performance.now() - startedMs) / PIECE_MS));
    writeZeros(fd, pieceEnd, end, times * PIECE_BYTES, finished);
  });
}

/**
 * Reserves space by writing zeros. ftruncate() would make a sparse file, which is slower to write to
 * (docs/internals/decisions/one-request-at-a-time.md).
 */
export function fillWithZeros(fd: number, offset: number, end: number, finished: FileCallback): void {
  if (offset >= end) {
    realSetImmediate(finished, null);
    return;
  }

  const chunkEnd = Math.min(offset + ZEROS_BYTES, end);
  writeZeros(fd, offset, chunkEnd, PIECE_BYTES, (error) => {
    if (error) {
      finished(error);
      return;
    }
    if (end <= ZEROS_BYTES) {
      finished(null);
      return;
    }

    const startedMs = performance.now();
    fdatasync(fd, (syncError) => {
      if (syncError) finished(syncError);
      else realSetTimeout(() => fillWithZeros(fd, chunkEnd, end, finished), performance.now() - startedMs);
    });
  });
}
