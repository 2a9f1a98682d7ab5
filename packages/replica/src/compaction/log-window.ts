/**
 * Decides how much of the log stays in memory: a window of recent bytes, for followers that lag a little. The log on
 * disk stays until a snapshot replaces it.
 */
import type { Entry } from '@quorate/raft';
import type { Raft } from '@quorate/raft/internal';
import { LOG_MEMORY_BYTES, LOG_MEMORY_BYTES_MAX, LOG_MEMORY_STEP_BYTES } from '../common/limits.js';

export class LogWindow {
  /**
   * The last log index of each full block, oldest first. A block is a run of consecutive log entries that add up to
   * `#blockBytesMax` bytes.
   */
  readonly #blockEndIndexes: number[] = [];
  #blockBytes = 0;
  readonly #blockBytesMax: number;
  #fullBlocksBytes = 0;
  /** The backup needs the entries after this index. They are kept like those of a lagging follower. */
  neededFrom: number = Number.POSITIVE_INFINITY;
  /** Index of the last upload that the data directory records. Infinite if the member records no uploads. */
  recordedUploadIndex: number = Number.POSITIVE_INFINITY;
  /** True while an early snapshot would pay, and so waits for the backup. */
  isSnapshotWaiting = false;

  constructor(stepBytesMax: number = LOG_MEMORY_STEP_BYTES) {
    this.#blockBytesMax = stepBytesMax;
  }

  /** Bytes of all entries that have been appended. */
  get appendedBytes(): number {
    return this.#fullBlocksBytes + this.#blockBytes;
  }

  /** Maximum bytes of log kept in memory for a follower that catches up. */
  get bytesMax(): number {
    return (LOG_MEMORY_BYTES_MAX / LOG_MEMORY_STEP_BYTES) * this.#blockBytesMax;
  }

  appendedAll(entries: readonly Entry[]): void {
    // Use an indexed loop, because for-of allocates an object per entry until V8 has optimised the code.
    for (let at = 0; at < entries.length; at += 1) {
      const { index, data } = entries[at] as Entry;
      this.appended(index, data.length);
    }
  }

  /** Counts an appended entry. Overwritten entries are not subtracted, so the size may be overestimated. */
  appended(index: number, bytes: number): void {
    this.#blockBytes += bytes;
    if (this.#blockBytes < this.#blockBytesMax) return;
    this.#fullBlocksBytes += this.#blockBytes;
    this.#blockBytes = 0;
    this.#blockEndIndexes.push(index);
  }

  /**
   * Returns the last log index that can be dropped from memory, or 0 if none can. Lagging followers still need the
   * entries after index `neededFrom`. Those entries are kept, up to a memory limit (LOG_MEMORY_BYTES_MAX).
   */
  compactTo(neededFrom: number): number {
    const stepsKept = LOG_MEMORY_BYTES / LOG_MEMORY_STEP_BYTES;
    const stepsMax = LOG_MEMORY_BYTES_MAX / LOG_MEMORY_STEP_BYTES;
    let compactTo = 0;
    while (this.#blockEndIndexes.length > stepsKept) {
      const [oldest = 0] = this.#blockEndIndexes;
      if (oldest > neededFrom && this.#blockEndIndexes.length <= stepsMax) break;
      this.#blockEndIndexes.shift();
      compactTo = oldest;
    }
    return compactTo;
  }

  /** Call this when a snapshot has replaced the log. */
  reset(): void {
    this.#blockEndIndexes.length = 0;
    this.#fullBlocksBytes += this.#blockBytes;
    this.#blockBytes = 0;
  }

  /** Drops old entries from Raft's memory. A snapshot transfer needs the entries from `floorIndex` on. */
  compact(raft: Pick<Raft, 'compact' | 'slowestMatch'>, floorIndex: number, appliedIndex: number): void {
    const index = Math.min(this.compactTo(Math.min(floorIndex, raft.slowestMatch, this.neededFrom)), appliedIndex);
    if (index > 0) raft.compact(index);
  }
}
