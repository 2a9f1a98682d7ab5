/**
 * Tracks log writes in flight, oldest first.
 *
 * Each write records the last log index that it will make durable. When the log is truncated, that index is capped at
 * the truncation point for every write in flight. So a completed write never marks replaced entries as durable.
 *
 * It would not be enough to check whether a completed write's index and term still match the log (an ABA problem).
 * Suppose entries 3 and 4 of term 1 are being written. A second leader replaces them with entry 3 of term 2, and a
 * third leader restores them. The first write now matches the log again, but the pending second write will still remove
 * entry 4 from disk. (See newStorageAppendRespMsg in etcd-io/raft.)
 */
import { assert } from '@quorate/common/assert';
import type { HardState } from '../common/types.js';

export interface PendingLogWrite {
  readonly id: number;
  /** Tick at which the write began, used to detect a stalled disk. */
  readonly tick: number;
  /** Hard state that this write makes durable. */
  readonly hardState: HardState;
  /** Once this write completes, the current log is durable up to this index. */
  durableIndex: number;
  /**
   * Leader only: whole ticks that the other voters took to store the same entries; undefined until they have
   * (slow-disk.ts).
   */
  othersTicks: number | undefined;
}

export class WriteQueue {
  readonly #writes: PendingLogWrite[] = [];
  #lastId = 0;

  get length(): number {
    return this.#writes.length;
  }

  get oldest(): PendingLogWrite | undefined {
    return this.#writes[0];
  }

  /** The oldest write that holds an entry after `index`. */
  firstBeyond(index: number): PendingLogWrite | undefined {
    return this.#writes.find(({ durableIndex }) => durableIndex > index);
  }

  /** Records that the other voters had stored the log up to `index` before `tick` began. */
  storedByOthers(index: number, tick: number): void {
    for (const write of this.#writes) {
      if (write.durableIndex > index) return;
      write.othersTicks ??= tick - 1 - write.tick;
    }
  }

  push(write: PendingLogWrite): void {
    assert(write.id > this.#lastId, () => `write ${write.id} is out of order after write ${this.#lastId}`);
    this.#lastId = write.id;
    this.#writes.push(write);
  }

  /**
   * Handles a truncation of the log after `index`. Caps each in-flight write's durableIndex at `index`, so that the
   * write cannot mark replaced entries as durable.
   */
  truncated(index: number): void {
    for (const write of this.#writes) write.durableIndex = Math.min(write.durableIndex, index);
  }

  /** Removes all writes up to `id` and returns the last one, or undefined if there was none. */
  complete(id: number): PendingLogWrite | undefined {
    let newest: PendingLogWrite | undefined;
    let durableIndex = 0;
    while (this.#writes[0] !== undefined && this.#writes[0].id <= id) {
      newest = this.#writes.shift() as PendingLogWrite;
      durableIndex = Math.max(durableIndex, newest.durableIndex);
    }
    if (newest !== undefined) newest.durableIndex = durableIndex;
    return newest;
  }
}
