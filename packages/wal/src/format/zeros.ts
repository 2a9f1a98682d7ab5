/** Returns the position of the first non-zero byte in [start, end), or `end` if all those bytes are zero. */
export function firstNonZero(bytes: Uint8Array, start: number, end: number): number {
  let position = start;
  // Compare whole words if possible: recovery reads large preallocated areas.
  while (position < end && ((bytes.byteOffset + position) & 3) !== 0) {
    if (bytes[position] !== 0) return position;
    position += 1;
  }
  if (position >= end) return end;
  const words = new Uint32Array(bytes.buffer, bytes.byteOffset + position, (end - position) >>> 2);
  let word = 0;
  while (word < words.length && words[word] === 0) word += 1;
  position += word * 4;
  while (position < end && bytes[position] === 0) position += 1;
  return position;
}
