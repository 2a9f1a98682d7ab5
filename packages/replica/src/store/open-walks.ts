/** Tracks the range reads that take more than one event loop turn, and limits the memory that slow ones tie up. */
import { RangeWalk } from './range-walk.js';
import type { ReadView } from './read-view.js';
import type { AheadMemory } from './results-ahead.js';
import type { FrozenStore } from './snapshot.js';
import type { RangeOperation } from './types.js';

const SLOW_READERS_BYTES_MAX = 256 * 1024 * 1024;

/** The part of the store that open walks depend on. */
interface WalkedStore {
  readonly compactRevision: number;
  readonly historyBytes: number;
  freeze(): FrozenStore;
}

export class OpenWalks {
  readonly aheadMemory: AheadMemory = { bytes: 0 };
  readonly #store: WalkedStore;
  readonly #bytesMax: number;
  /** Each kept walk, with the frozen view that protects the versions that the walk reads. */
  readonly #kept: Map<RangeWalk, FrozenStore> = new Map();

  constructor(store: WalkedStore, bytesMax: number = SLOW_READERS_BYTES_MAX) {
    this.#store = store;
    this.#bytesMax = bytesMax;
  }

  open(view: ReadView, operation: RangeOperation): RangeWalk {
    const walk = new RangeWalk(view, operation, () => {
      const frozen = this.#store.freeze();
      this.#kept.set(walk, frozen);
      return () => {
        this.#kept.delete(walk);
        frozen.release();
      };
    });
    return walk;
  }

  /**
   * A walk that began before the last compaction keeps the compacted history in memory. This method buffers about `keysMax` of such a
   * walk's results, so that the history can be freed, and returns true if it did.
   *
   * Buffering stops once the buffers exceed their memory limit. If the history is larger than that limit too, the walk is aborted.
   */
  readAhead(keysMax: number): boolean {
    const store = this.#store;
    for (const [walk, { compactRevision }] of this.#kept) {
      if (compactRevision >= store.compactRevision) continue;
      const hasMemory = this.aheadMemory.bytes <= this.#bytesMax;
      if (hasMemory && walk.readAhead(keysMax)) return true;
      if (!hasMemory && store.historyBytes > this.#bytesMax) walk.giveUp();
    }
    return false;
  }
}
