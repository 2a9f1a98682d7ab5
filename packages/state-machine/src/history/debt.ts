/**
 * Paces the sweep (garbage collection of compacted versions). Writes add to a debt, counted in keys to visit, and each
 * turn of the main loop works some off, so writes cannot outrun the sweep. The debt resets whenever the sweep has
 * nothing to do.
 */
import type { Keyspace } from '../keyspace/keyspace.js';

/** The sweep may visit every version this many times for each time that the store's size is written. */
const PASSES_PER_REWRITE = 16;
/**
 * The sweep visits one more key per this many written bytes, so that a store of a few large values is cleaned up
 * promptly too.
 */
const BYTES_PER_KEY = 256;
/**
 * Bounds on the keys that one sweep step visits. A smaller step would not be worth starting, and a larger one would
 * delay requests.
 */
const SLICE_KEYS_MIN = 2_000;
const SLICE_KEYS_MAX = 16_000;

export class SweepDebt {
  readonly #keyspace: Keyspace;
  #keys = 0;
  /** The value of Keyspace.writtenBytes when #keys was last updated. */
  #writtenBytes = 0;

  constructor(keyspace: Keyspace) {
    this.#keyspace = keyspace;
  }

  /** Number of keys that the next sweep step should visit; 0 while the debt is below SLICE_KEYS_MIN. */
  get keysToSweep(): number {
    const { writtenBytes, versions, bytes } = this.#keyspace;
    const keysPerByte = (PASSES_PER_REWRITE * versions.count) / (1 + bytes) + 1 / BYTES_PER_KEY;
    this.#keys += (writtenBytes - this.#writtenBytes) * keysPerByte;
    this.#writtenBytes = writtenBytes;
    return this.#keys < SLICE_KEYS_MIN ? 0 : Math.min(Math.floor(this.#keys), SLICE_KEYS_MAX);
  }

  raise(keys: number): void {
    this.#keys += keys;
  }

  recordSweep(keys: number, hasMoreWork: boolean): void {
    this.#keys = hasMoreWork ? Math.max(0, this.#keys - keys) : 0;
  }
}
