/**
 * Tracks the range reads that take more than one event loop turn, and limits the memory that slow ones tie up.
 *
 * A walk that began before the last compaction keeps the compacted history in memory. The store then buffers the walk's results, so that the
 * history can be freed. Once the buffers are full, a walk that ties up too much is aborted.
 *
 * A walk is charged only for what was written after it began. Everything else was in memory already: the values that a deletion returns,
 * or the history that other readers tie up. Those must not cost a fast client its answer.
 */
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
  readonly keyspace: { readonly writtenBytes: number };
  freeze(): FrozenStore;
}

/** The store's figures at the time when a walk began. */
interface Begun {
  readonly compactRevision: number;
  readonly writtenBytes: number;
}

export class OpenWalks {
  readonly aheadMemory: AheadMemory = { bytes: 0 };
  readonly #store: WalkedStore;
  /** Limit for all buffers together, and for the history that one walk ties up. */
  readonly #bytesMax: number;
  /** Oldest first. */
  readonly #kept: Map<RangeWalk, Begun> = new Map();

  constructor(store: WalkedStore, bytesMax: number = SLOW_READERS_BYTES_MAX) {
    this.#store = store;
    this.#bytesMax = bytesMax;
  }

  open(view: ReadView, operation: RangeOperation): RangeWalk {
    const walk = new RangeWalk(view, operation, () => {
      const frozen = this.#store.freeze();
      this.#kept.set(walk, {
        compactRevision: frozen.compactRevision,
        writtenBytes: this.#store.keyspace.writtenBytes,
      });
      return () => {
        this.#kept.delete(walk);
        frozen.release();
      };
    });
    return walk;
  }

  /** Buffers about `keysMax` results of the walks that began before the last compaction, or aborts walks. Returns true if it buffered any. */
  readAhead(keysMax: number): boolean {
    const store = this.#store;
    let keysLeft = keysMax;
    for (const [walk, { compactRevision, writtenBytes }] of this.#kept) {
      if (keysLeft <= 0 || compactRevision >= store.compactRevision) break;
      const { work } = walk;
      if (this.aheadMemory.bytes <= this.#bytesMax) {
        if (walk.readAhead(keysLeft)) keysLeft -= Math.max(1, walk.work - work);
      } else if (Math.min(store.historyBytes, store.keyspace.writtenBytes - writtenBytes) > this.#bytesMax) {
        walk.giveUp();
      }
    }
    return keysLeft < keysMax;
  }
}
