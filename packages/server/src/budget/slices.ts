/**
 * Writes a long response in slices. A socket reports only the end of a write, so a slow reader of one write would look
 * stalled.
 */
import type { Writable } from 'node:stream';

export const SLICE_BYTES: number = 64 * 1024;

/**
 * Calls `onProgress` at first and whenever the client has taken a slice, and leaves the last slice to `finish`. All of
 * `bytes` stays in memory until then. Stops silently if the connection closes.
 */
export function writeInSlices(
  target: Writable,
  bytes: Uint8Array,
  onProgress: () => void,
  finish: (last: Uint8Array) => void,
): void {
  const writeFrom = (at: number): void => {
    const end = at + SLICE_BYTES;
    onProgress();
    // Copy the last slice, so that the rest of the buffer can be garbage-collected.
    if (end >= bytes.length) finish(Buffer.from(bytes.subarray(at)));
    else target.write(bytes.subarray(at, end), (error) => void (error || target.destroyed || writeFrom(end)));
  };
  writeFrom(0);
}
