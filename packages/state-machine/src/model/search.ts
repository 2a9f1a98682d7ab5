/**
 * Binary search in a sorted list of `length` items. Returns the number of leading items for which `isBelow` is true.
 *
 * The searches that gets and puts run have their own loops (tree.ts, versions.ts, sorted-keys.ts), because a callback
 * per step is slower.
 */
export function countBelow(length: number, isBelow: (index: number) => boolean): number {
  let low = 0;
  let high = length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (isBelow(middle)) low = middle + 1;
    else high = middle;
  }
  return low;
}
