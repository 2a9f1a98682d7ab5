/** Converts keys and values for a response. */
import { isUtf8 } from 'node:buffer';
import type { Key } from '@quorate/state-machine';
import type { JsonBytes } from '@quorate/ui/protocol/common';

/**
 * Longer byte strings are converted lazily during encoding, so that the response size limit applies before they fill
 * the heap.
 */
const EAGER_BYTES_MAX = 1024;

export function jsonBytes(given: Uint8Array): JsonBytes {
  return given.length > EAGER_BYTES_MAX ? new LazyJsonBytes(Buffer.from(given)) : toJsonBytes(given);
}

/** Like jsonBytes(), for a key as the store keeps it: one character per byte. */
export function jsonKey(key: Key): JsonBytes {
  return key.length > EAGER_BYTES_MAX ? new LazyJsonBytes(key) : toJsonBytes(key);
}

function toJsonBytes(given: Uint8Array | Key): JsonBytes {
  const bytes =
    typeof given === 'string'
      ? Buffer.from(given, 'latin1')
      : Buffer.from(given.buffer, given.byteOffset, given.byteLength);
  const base64 = bytes.toString('base64');
  return isUtf8(bytes) ? { base64, text: bytes.toString() } : { base64 };
}

class LazyJsonBytes implements JsonBytes {
  readonly #bytes: Uint8Array | Key;

  constructor(bytes: Uint8Array | Key) {
    this.#bytes = bytes;
  }

  get base64(): string {
    return this.toJSON().base64;
  }

  toJSON(): JsonBytes {
    return toJsonBytes(this.#bytes);
  }
}
