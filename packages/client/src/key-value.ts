/** Converts the keys and values in a server's responses to the types that the client returns. */
import { Buffer } from 'node:buffer';
import type { KeyValue } from '@quorate/api';
import type { KeyValue as WireKeyValue } from '@quorate/proto';

/**
 * Converts a slice of a response to a Buffer. A slice of at most half the response is copied, because a view would keep the whole response
 * in memory. The copy is not from the buffer pool, whose slabs (64 KiB on Node.js 24) it would keep likewise.
 */
export function bufferOf(bytes: Uint8Array): Buffer {
  const isMostOfIt = bytes.byteLength * 2 > bytes.buffer.byteLength;
  if (isMostOfIt) return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const copy = Buffer.allocUnsafeSlow(bytes.byteLength);
  copy.set(bytes);
  return copy;
}

export function keyValueOf(wire: WireKeyValue): KeyValue {
  const { key, value, createRevision, modRevision, version, lease } = wire;
  return { key: bufferOf(key), value: bufferOf(value), createRevision, modRevision, version, lease };
}
