/** Tracks the range reads that take more than one event loop turn, and limits the memory that slow ones tie up. */
import { VERSION_OVERHEAD_BYTES } from './keyspace.js';
import { RangeWalk } from './range-walk.js';
import type { ReadView } from './read-view.js';
import type { AheadMemory } from './results-ahead.js';
import type { FrozenStore } from './snapshot.js';
import type { RangeOperation } from './types.js';

const SLOW_READERS_BYTES_MAX = 256 * 1024 * 1024;

/** The part of the store that open walks depend on. */
interface WalkedStore {
  readonly compactRevision: number;
  readonly bytes: number;
  readonly historyBytes: number;
  freeze(): FrozenStore;
}

interface Kept {
  /** Protects the versions that the walk reads. */
  readonly frozen: FrozenStore;
  /** Number of keys in the walk's tree. The command can have deleted all of them. */
  readonly keys: number;
  /** False for a read that is part of a command: its results may be gone if the client asks again. */
  readonly isRepeatable: boolean;
}

export class OpenWalks {
  readonly aheadMemory: AheadMemory = { bytes: 0 };
  readonly #store: WalkedStore;
  readonly #bytesMax: number;
  readonly #kept: Map<RangeWalk, Kept> = new Map();

  constructor(store: WalkedStore, bytesMax: number = SLOW_READERS_BYTES_MAX) {
    this.#store = store;
    this.#bytesMax = bytesMax;
  }

  open(view: ReadView, operation: RangeOperation, isRepeatable: boolean): RangeWalk {
    const walk = new RangeWalk(view, operation, () => {
      const frozen = this.#store.freeze();
      this.#kept.set(walk, { frozen, keys: view.root.live, isRepeatable });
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
   * Buffering stops once the buffers exceed their memory limit. If the walk ties up more than that limit too, it is aborted.
   */
  readAhead(keysMax: number): boolean {
    for (const [walk, kept] of this.#kept) {
      if (kept.frozen.compactRevision >= this.#store.compactRevision) continue;
      const hasMemory = this.aheadMemory.bytes <= this.#bytesMax;
      if (hasMemory && walk.readAhead(keysMax)) return true;
      if (!hasMemory && this.#tiedBytes(kept) > this.#bytesMax) walk.giveUp();
    }
    return false;
  }

  /**
   * A read that cannot be repeated is charged only for the store's growth since its command. The values that a deletion returns are
   * history too, and the deletion's tombstones are written after the command.
   */
  #tiedBytes({ frozen, keys, isRepeatable }: Kept): number {
    const { bytes, historyBytes } = this.#store;
    if (isRepeatable) return historyBytes;
    return Math.min(historyBytes, bytes - frozen.bytes - VERSION_OVERHEAD_BYTES * keys);
  }
}
