/** Converts the keys and values in a server's responses to the types that the client returns. */
import { Buffer } from 'node:buffer';
import type { KeyValue as WireKeyValue } from '@quorate/proto';
import type { KeyValue } from '@quorate/recipes';

/**
 * Converts a slice of a response to a Buffer. A slice of at most half the response is copied, because a view would keep the whole response
 * in memory.
 */
export function bufferOf(bytes: Uint8Array): Buffer {
  const isMostOfIt = bytes.byteLength * 2 > bytes.buffer.byteLength;
  return isMostOfIt ? Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength) : Buffer.from(bytes);
}

export function keyValueOf(wire: WireKeyValue): KeyValue {
  const { key, value, createRevision, modRevision, version, lease } = wire;
  return { key: bufferOf(key), value: bufferOf(value), createRevision, modRevision, version, lease };
}
