/**
 * Memory for the keys and values of requests. Small arrays share a slab, as Node.js's Buffers do, because an
 * ArrayBuffer of its own costs ten times as much as the rest of a small request's encoding.
 */

const SLAB_BYTES = 8 * 1024;
/** Size of the largest array that comes from a slab, in bytes. */
const POOLED_BYTES_MAX = SLAB_BYTES / 2;
/** Length up to which a loop encodes ASCII faster than a TextEncoder does. */
const LOOPED_CHARS_MAX = 64;
/** Most bytes that UTF-8 needs for one UTF-16 code unit. */
const BYTES_PER_CHAR_MAX = 3;

const encoder = new TextEncoder();
let slab = new Uint8Array(0);
let used = 0;

function reserve(bytes: number): void {
  if (used + bytes <= slab.length) return;
  slab = new Uint8Array(SLAB_BYTES);
  used = 0;
}

function take(bytes: number): Uint8Array {
  used += bytes;
  return slab.subarray(used - bytes, used);
}

/** Encodes a text as UTF-8. */
export function encodePooled(text: string): Uint8Array {
  const { length } = text;
  if (length * BYTES_PER_CHAR_MAX > POOLED_BYTES_MAX) return encoder.encode(text);
  reserve(length * BYTES_PER_CHAR_MAX);
  if (length <= LOOPED_CHARS_MAX) {
    let at = 0;
    for (; at < length && text.charCodeAt(at) < 0x80; at += 1) slab[used + at] = text.charCodeAt(at);
    if (at === length) return take(length);
  }
  return take(encoder.encodeInto(text, slab.subarray(used)).written);
}

export function copyPooled(bytes: Uint8Array): Uint8Array {
  if (bytes.length > POOLED_BYTES_MAX) return new Uint8Array(bytes);
  reserve(bytes.length);
  slab.set(bytes, used);
  return take(bytes.length);
}
