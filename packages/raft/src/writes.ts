/**
 * Writes that the owner has begun and not reported as durable yet, oldest first.
 *
 * Each write knows the last index of the current log that it makes durable. When the log is truncated, all writes in flight lose the indexes
 * after that point, so a write never counts for entries that a later one replaces.
 *
 * Comparing the index and term of a finished write with the log would be wrong. Say entries 3 and 4 of term 1 are being written. Another leader
 * replaces them by 3 of term 2, and a third one restores 3 and 4 of term 1. The first write then matches the log, although the second one still
 * removes entry 4 from the disk. (etcd-io/raft describes this at newStorageAppendRespMsg.)
 */
import { assert } from './assert.js';
import type { HardState } from './types.js';

export interface Write {
  readonly id: number;
  /** Tick at which the write began, to notice a disk that hangs. */
  readonly tick: number;
  /** Hard state that this write makes durable. */
  readonly hardState: HardState;
  /** Last index of the current log that this write makes durable. */
  durableIndex: number;
}

export class WriteQueue {
  readonly #writes: Write[] = [];
  #lastId = 0;

  get length(): number {
    return this.#writes.length;
  }

  get oldest(): Write | undefined {
    return this.#writes[0];
  }

  push(write: Write): void {
    assert(write.id > this.#lastId, () => `write ${write.id} after ${this.#lastId}`);
    this.#lastId = write.id;
    this.#writes.push(write);
  }

  /** Called when the log is truncated after `index`. Caps the durableIndex of every write in flight at `index`. */
  truncated(index: number): void {
    for (const write of this.#writes) write.durableIndex = Math.min(write.durableIndex, index);
  }

  /** Removes all writes up to `id` and returns the last one, or undefined if there was none. */
  complete(id: number): Write | undefined {
    let newest: Write | undefined;
    let durableIndex = 0;
    while (this.#writes[0] !== undefined && this.#writes[0].id <= id) {
      newest = this.#writes.shift() as Write;
      durableIndex = Math.max(durableIndex, newest.durableIndex);
    }
    if (newest !== undefined) newest.durableIndex = durableIndex;
    return newest;
  }
}
