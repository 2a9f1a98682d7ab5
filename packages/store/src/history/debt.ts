/**
 * The debt of maintenance, in keys for the sweep to visit. Writes raise the debt, and turns pay it off, so writes cannot outrun the sweep.
 * The debt lapses whenever the sweep has nothing to do.
 */
import type { Keyspace } from '../keyspace/keyspace.js';

/** Writing as many bytes as the store holds pays for this many passes of the sweep. */
const PASSES_PER_REWRITE = 16;
/** Writing this many bytes pays for one more key, so that a store of a few large values is swept promptly too. */
const BYTES_PER_KEY = 256;
/** Bounds for one payment. A smaller slice would not be worth starting, and a larger one would delay requests. */
const SLICE_KEYS_MIN = 2_000;
const SLICE_KEYS_MAX = 16_000;

export class Debt {
  readonly #keyspace: Keyspace;
  #keys = 0;
  /** Keyspace.writtenBytes as far as #keys includes it. */
  #writtenBytes = 0;

  constructor(keyspace: Keyspace) {
    this.#keyspace = keyspace;
  }

  /** Keys that the next payment visits; 0 while the debt is too small for a slice. */
  get dueKeys(): number {
    const { writtenBytes, versions, bytes } = this.#keyspace;
    const keysPerByte = (PASSES_PER_REWRITE * versions.count) / (1 + bytes) + 1 / BYTES_PER_KEY;
    this.#keys += (writtenBytes - this.#writtenBytes) * keysPerByte;
    this.#writtenBytes = writtenBytes;
    return this.#keys < SLICE_KEYS_MIN ? 0 : Math.min(Math.floor(this.#keys), SLICE_KEYS_MAX);
  }

  raise(keys: number): void {
    this.#keys += keys;
  }

  paid(keys: number, hasMoreWork: boolean): void {
    this.#keys = hasMoreWork ? Math.max(0, this.#keys - keys) : 0;
  }
}
