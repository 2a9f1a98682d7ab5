/** A store's history, kept readable through later compactions. A watcher needs this while it reads a large revision over many turns. */
import type { Keyspace } from './keyspace.js';
import type { FrozenStore } from './snapshot.js';

/** The source of a history scan: a Store, or a HeldHistory. */
export interface History {
  readonly keyspace: Keyspace;
  readonly revision: number;
  readonly compactRevision: number;
}

export class HeldHistory implements History {
  readonly keyspace: Keyspace;
  /** The store's compacted revision when the hold began. */
  readonly compactRevision: number;
  readonly #store: History;
  readonly #view: FrozenStore;
  readonly #onRelease: () => void;

  /** `view` keeps the sweep from freeing the versions. The store itself keeps the index of changes until `onRelease` is called. */
  constructor(store: History, view: FrozenStore, onRelease: () => void) {
    this.keyspace = store.keyspace;
    this.compactRevision = view.compactRevision;
    this.#store = store;
    this.#view = view;
    this.#onRelease = onRelease;
  }

  get revision(): number {
    return this.#store.revision;
  }

  /** Lets the store free the compacted history. Do not read the history afterwards. */
  release(): void {
    this.#view.release();
    this.#onRelease();
  }
}
