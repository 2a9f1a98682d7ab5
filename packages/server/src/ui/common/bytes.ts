/** Converts keys and values for a response. */
import { isUtf8 } from 'node:buffer';
import type { Key } from '@quorate/store';
import type { JsonBytes } from '@quorate/ui/protocol/common';

export function jsonBytes(given: Uint8Array): JsonBytes {
  const bytes = Buffer.from(given.buffer, given.byteOffset, given.byteLength);
  const base64 = bytes.toString('base64');
  return isUtf8(bytes) ? { base64, text: bytes.toString() } : { base64 };
}

/** Like jsonBytes(), for a key as the store keeps it: one character per byte. */
export function jsonKey(key: Key): JsonBytes {
  return jsonBytes(Buffer.from(key, 'latin1'));
}
