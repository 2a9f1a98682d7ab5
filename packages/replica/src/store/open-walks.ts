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
  /** Oldest first. */
  readonly #kept: Map<RangeWalk, Kept> = new Map();
  /** Number of kept walks that cannot be repeated. */
  #unrepeatable = 0;
  /**
   * The store's size from which the growth during those walks is counted. Overlapping walks share this size. Otherwise each would count the
   * history that earlier walks have tied up as normal, and a series of stalled clients could raise the limit without end.
   */
  #baseBytes = 0;
  /** True from the abort of such a walk until its history has been freed. */
  #hasLeftHistory = false;

  constructor(store: WalkedStore, bytesMax: number = SLOW_READERS_BYTES_MAX) {
    this.#store = store;
    this.#bytesMax = bytesMax;
  }

  open(view: ReadView, operation: RangeOperation, isRepeatable: boolean): RangeWalk {
    const walk = new RangeWalk(view, operation, () => {
      const frozen = this.#store.freeze();
      if (!isRepeatable) {
        const isAlone = this.#unrepeatable === 0 && !this.#hasLeftHistory;
        this.#baseBytes = isAlone ? frozen.bytes : Math.min(this.#baseBytes, frozen.bytes);
        this.#unrepeatable++;
      }
      this.#kept.set(walk, { frozen, keys: view.root.live, isRepeatable });
      return () => {
        if (!isRepeatable) this.#unrepeatable--;
        this.#kept.delete(walk);
        frozen.release();
      };
    });
    return walk;
  }

  /**
   * A walk that began before the last compaction keeps the compacted history in memory. This method buffers about `keysMax` results of such
   * walks, so that the history can be freed, and returns true if it did.
   *
   * Buffering stops once the buffers exceed their memory limit. If the oldest walk ties up more than that limit too, it is aborted.
   * Aborting a later walk would free nothing, and neither would an abort while an older view, such as a snapshot's, is open. `trimRevision`
   * is the lowest compacted revision of all views.
   */
  readAhead(keysMax: number, trimRevision: number): boolean {
    let keysLeft = keysMax;
    for (const [walk, kept] of this.#kept) {
      if (keysLeft <= 0 || kept.frozen.compactRevision >= this.#store.compactRevision) break;
      if (this.aheadMemory.bytes <= this.#bytesMax) {
        const { work } = walk;
        if (walk.readAhead(keysLeft)) keysLeft -= Math.max(1, walk.work - work);
        continue;
      }
      if (kept.frozen.compactRevision === trimRevision && this.#tiedBytes(kept) > this.#bytesMax) walk.giveUp();
      if (!walk.isGivenUp) break;
      this.#hasLeftHistory ||= !kept.isRepeatable;
    }
    return keysLeft < keysMax;
  }

  /** Tells that the sweep has freed all that it can. */
  swept(): void {
    if (this.#kept.size === 0) this.#hasLeftHistory = false;
  }

  /**
   * A read that cannot be repeated is charged only for the store's growth since its command. The values that a deletion returns are
   * history too, and the deletion's tombstones are written after the command.
   */
  #tiedBytes({ keys, isRepeatable }: Kept): number {
    const { bytes, historyBytes } = this.#store;
    if (isRepeatable) return historyBytes;
    return Math.min(historyBytes, bytes - this.#baseBytes - VERSION_OVERHEAD_BYTES * keys);
  }
}
