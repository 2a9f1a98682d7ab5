/** Tells another thread whether the main thread is waiting for a disk, because the main thread cannot say so itself. */

/** Counts the beginnings and ends of blocking writes, so it is odd during a write. */
let counter: Int32Array | undefined;
let onFirst: ((counter: Int32Array) => void) | undefined;

/** Calls `listener` before the next blocking write of this process, with a counter in shared memory. */
export function observeBlockingWrites(listener: (counter: Int32Array) => void): void {
  onFirst = listener;
}

export function beginBlockingWrite(): void {
  if (onFirst !== undefined) {
    const listener = onFirst;
    onFirst = undefined;
    counter = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
    listener(counter);
  }
  endBlockingWrite();
}

export function endBlockingWrite(): void {
  if (counter !== undefined) Atomics.add(counter, 0, 1);
}
