/** Converts a very large message from protobuf to JSON, one slice of its repeated field at a time. See SliceSender. */
import type { Codec } from '@quorate/proto';
import type { JsonPart } from '@quorate/proto/serving';
import type { EncodedSlice } from '../common/service.js';

/** A slice as JSON, `{"events":[…]}`, cut into the field's opening and the items. */
interface JsonSlice {
  /** The field's name and the bracket after it: `"events":[`. */
  readonly opening: JsonPart;
  readonly items: readonly JsonPart[];
}

/** Cache of converted slices, because several streams may send the same ones. */
const JSON_SLICE_CACHE = new WeakMap<EncodedSlice, JsonSlice>();
const COMMA: JsonPart = { bytes: Buffer.from(','), isBase64: false };
const CLOSING: JsonPart = { bytes: Buffer.from(']}'), isBase64: false };

/** Implements SliceSender.prepare(). */
export function convertNextSlice(codec: Codec<unknown>, slices: readonly EncodedSlice[]): boolean {
  const slice = slices.find((each) => !JSON_SLICE_CACHE.has(each));
  if (slice === undefined) return false;
  const [first, ...rest] = withoutEnd(codec.toJsonParts(codec.decode(Buffer.concat(slice))), CLOSING.bytes.length);
  const { bytes } = first as JsonPart;
  const itemsStart = bytes.indexOf('['.charCodeAt(0)) + 1;
  JSON_SLICE_CACHE.set(slice, {
    opening: { bytes: bytes.subarray(1, itemsStart), isBase64: false },
    items: [{ bytes: bytes.subarray(itemsStart), isBase64: false }, ...rest],
  });
  return true;
}

/** Returns the JSON of the message that consists of `head`, which is not empty, and at least one converted slice. */
export function joinSlices(codec: Codec<unknown>, slices: readonly EncodedSlice[], head: Uint8Array): JsonPart[] {
  const parts = withoutEnd(codec.toJsonParts(codec.decode(head)), '}'.length);
  for (const [at, slice] of slices.entries()) {
    const { opening, items } = JSON_SLICE_CACHE.get(slice) as JsonSlice;
    parts.push(COMMA, ...(at === 0 ? [opening] : []), ...items);
  }
  parts.push(CLOSING);
  return parts;
}

/** Removes the last `bytes` bytes of text, which may span several parts. */
function withoutEnd(parts: readonly JsonPart[], bytes: number): JsonPart[] {
  const kept = [...parts];
  for (let left = bytes; left > 0; ) {
    const last = (kept.pop() as JsonPart).bytes;
    if (last.length > left) kept.push({ bytes: last.subarray(0, last.length - left), isBase64: false });
    left -= last.length;
  }
  return kept;
}
