/**
 * Detects changes to small files, such as certificates, that other programs replace.
 *
 * Watches the parent directories rather than the files, because tools replace a file by renaming, and Kubernetes swaps
 * a symbolic link. Also polls once a minute, because some file systems report no changes, and because a symbolic link
 * may point into an unwatched directory.
 */
import { type FSWatcher, watch } from 'node:fs';
import path from 'node:path';
import { clearTimer, realSetInterval, realSetTimeout } from './timers.js';

const POLL_INTERVAL_MS = 60_000;
/** Delay after a change, so that the writer can finish updating all the files. */
const DEBOUNCE_MS = 200;
/** Limit on that delay, because another file of the directory, such as a log, may change all the time. */
const DEBOUNCE_MS_MAX = 2000;

export class WatchedFiles {
  readonly #onChange: () => void;
  readonly #watchers: FSWatcher[] = [];
  readonly #pollTimer: NodeJS.Timeout;
  #debounceTimer: NodeJS.Timeout | undefined;
  /** The time of the first change that has not been reported. */
  #changedMs: number | undefined;

  /** Calls `onChange` when files may have changed, and every minute. */
  constructor(files: readonly string[], onChange: () => void) {
    this.#onChange = onChange;
    this.#pollTimer = realSetInterval(onChange, POLL_INTERVAL_MS).unref();
    for (const folder of new Set(files.map((file) => path.dirname(path.resolve(file))))) this.#watch(folder);
  }

  #watch(folder: string): void {
    try {
      const watcher = watch(folder, { persistent: false }, () => this.#debounce());
      watcher.on('error', () => watcher.close());
      this.#watchers.push(watcher);
    } catch {
      // Ignore the error: the system may have run out of file watchers. Polling once a minute still detects changes.
    }
  }

  #debounce(): void {
    const nowMs = performance.now();
    this.#changedMs ??= nowMs;
    if (nowMs - this.#changedMs > DEBOUNCE_MS_MAX) return;
    clearTimer(this.#debounceTimer);
    this.#debounceTimer = realSetTimeout(() => {
      this.#changedMs = undefined;
      this.#onChange();
    }, DEBOUNCE_MS).unref();
  }

  close(): void {
    clearTimer(this.#pollTimer);
    clearTimer(this.#debounceTimer);
    for (const watcher of this.#watchers) watcher.close();
  }
}
