/** Keys and values in results. */
import { Buffer } from 'node:buffer';
import type { KeyValue as WireKeyValue } from '@quorate/proto';
import type { KeyValue } from '@quorate/recipes';

/**
 * Converts a slice of a response to a Buffer.
 * Copies the slice if it covers at most half of the response, so that a small slice does not keep a large response in memory.
 */
export function bufferOf(bytes: Uint8Array): Buffer {
  const isMostOfIt = bytes.byteLength * 2 > bytes.buffer.byteLength;
  return isMostOfIt ? Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength) : Buffer.from(bytes);
}

export function keyValueOf(wire: WireKeyValue): KeyValue {
  const { key, value, createRevision, modRevision, version, lease } = wire;
  return { key: bufferOf(key), value: bufferOf(value), createRevision, modRevision, version, lease };
}
