/**
 * Removes large files without stalling the disk: unlinks them immediately, then frees their space incrementally.
 *
 * When a file is deleted, the file system frees and discards all its blocks in one transaction. For a file of a few
 * hundred megabytes, this can delay every log sync by 50 to 300 ms. To avoid that, this module keeps the unlinked file
 * open and truncates it in small steps.
 *
 * Only unlinked files are truncated, so no reader sees a shortened file. After a crash the file system frees the rest.
 * When the disk is full, files are removed at once: the log needs the space for its next segment.
 */
import { close, fstat, ftruncate, open, unlink } from 'node:fs';
import { operatingSystem } from '../system/operating-system.js';
import { realSetTimeout } from '../system/timers.js';
import type { FileCallback } from './file-writing.js';

/** Bytes freed per step, and the pause in milliseconds between steps. Together they free 200 MiB per second. */
const PIECE_BYTES: number = 4 * 1024 * 1024;
const PAUSE_MS = 20;

export class GradualRemoval {
  /** Descriptors of unlinked files whose space is still to be freed. The first file is being truncated now. */
  readonly #unlinkedFds: number[] = [];
  #freesAtOnce = false;

  remove(path: string, finished: FileCallback): void {
    // On Windows, a deleted file's name remains in use until the file is closed.
    if (this.#freesAtOnce || !operatingSystem().removesOpenFiles) {
      unlink(path, finished);
      return;
    }
    open(path, 'r+', (openError, fd) => {
      unlink(path, (error) => {
        finished(error);
        if (openError) return;
        if (error) close(fd, () => {});
        else this.#free(fd);
      });
    });
  }

  /**
   * Frees the space of all remaining files at once rather than gradually, by closing them. If a file is being truncated
   * right now, it is closed when that truncation has finished.
   */
  freeAllNow(): void {
    this.#freesAtOnce = true;
    for (const fd of this.#unlinkedFds.splice(1)) close(fd, () => {});
  }

  #free(fd: number): void {
    if (this.#freesAtOnce) {
      close(fd, () => {});
      return;
    }
    this.#unlinkedFds.push(fd);
    if (this.#unlinkedFds.length === 1) this.#startTruncating(fd);
  }

  #startTruncating(fd: number): void {
    // Do not truncate a file that still has a hard link, for example in a backup.
    fstat(fd, (error, stats) => this.#truncateStep(fd, error || stats.nlink > 0 ? 0 : stats.size));
  }

  #truncateStep(fd: number, sizeBytes: number): void {
    const rest = sizeBytes - PIECE_BYTES;
    if (rest > 0 && !this.#freesAtOnce) {
      // Ignore errors: the next truncation, or closing the file, frees the space.
      ftruncate(fd, rest, () => realSetTimeout(() => this.#truncateStep(fd, rest), PAUSE_MS).unref());
      return;
    }
    close(fd, () => {});
    this.#unlinkedFds.shift();
    const [next] = this.#unlinkedFds;
    if (next !== undefined) this.#startTruncating(next);
  }
}
