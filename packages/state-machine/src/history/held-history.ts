/**
 * A store's history, kept readable through later compactions. A watcher needs this while a large revision delays it.
 */
import type { Keyspace } from '../keyspace/keyspace.js';
import type { Reader, Readers } from '../keyspace/readers.js';

/** The source of a history scan: a StateMachine, or a HeldHistory. */
export interface History {
  readonly keyspace: Keyspace;
  readonly revision: number;
  readonly compactRevision: number;
}

export class HeldHistory implements History {
  readonly keyspace: Keyspace;
  /** Release this reader when done, and do not read the history afterwards. */
  readonly reader: Reader;
  readonly #store: History;
  readonly #readers: Readers;

  /** Holds the changes from `revision` on. The revision before is held too, because events report previous values. */
  constructor(store: History, readers: Readers, revision: number) {
    this.keyspace = store.keyspace;
    this.reader = readers.open(Math.max(store.compactRevision, revision - 1), Number.POSITIVE_INFINITY);
    this.#store = store;
    this.#readers = readers;
  }

  get revision(): number {
    return this.#store.revision;
  }

  get compactRevision(): number {
    return this.reader.from;
  }

  /** Lets the store free the changes before `revision`. */
  advance(revision: number): void {
    this.#readers.advance(this.reader, revision - 1);
  }
}
