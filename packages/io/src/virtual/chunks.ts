/** Copies chunks of bytes into one array, and checks later whether the chunks have changed since. */

import { Buffer } from 'node:buffer';
import { nodePlatform } from '../system/platform.js';

/** Up to this size, a byte-by-byte loop is faster than calling a native function or creating a view. */
const LOOP_BYTES_MAX = 48;

/** Allocates `bytes` bytes of uninitialized memory. */
export type Allocate = (bytes: number) => Uint8Array;

export const allocate: Allocate = (bytes) => nodePlatform.allocate(bytes);

/** Concatenates the chunks into a new array from `allocateCopy`. */
export function join(chunks: readonly Uint8Array[], allocateCopy: Allocate = allocate): Uint8Array {
  let length = 0;
  for (const chunk of chunks) length += chunk.length;
  const bytes = allocateCopy(length);
  let offset = 0;
  for (const chunk of chunks) {
    if (chunk.length > LOOP_BYTES_MAX) bytes.set(chunk, offset);
    else for (let i = 0; i < chunk.length; i += 1) bytes[offset + i] = chunk[i] as number;
    offset += chunk.length;
  }
  return bytes;
}

/** True if the chunks still have the content that join() copied to `bytes`. */
export function chunksEqual(chunks: readonly Uint8Array[], bytes: Uint8Array): boolean {
  let offset = 0;
  for (const chunk of chunks) {
    if (!matchesAt(chunk, bytes, offset)) return false;
    offset += chunk.length;
  }
  return true;
}

/** True if `bytes` contains the chunk at `offset`. */
export function matchesAt(chunk: Uint8Array, bytes: Uint8Array, offset: number): boolean {
  if (chunk.length > LOOP_BYTES_MAX) {
    return Buffer.compare(chunk, bytes.subarray(offset, offset + chunk.length)) === 0;
  }
  for (let i = 0; i < chunk.length; i += 1) if (chunk[i] !== bytes[offset + i]) return false;
  return true;
}
