/** Compares two lists of lines, words or tokens within a bounded time. */
import { diffArrays } from 'diff';

export const DIFF_MS_MAX = 300;

export interface Block {
  readonly kind: 'same' | 'added' | 'removed';
  readonly items: readonly string[];
}

/** If the time is up, everything from the first to the last difference counts as replaced. */
export function blocksOf(left: readonly string[], right: readonly string[], deadlineMs: number): Block[] {
  const most = Math.min(left.length, right.length);
  let [head, tail] = [0, 0];
  while (head < most && left[head] === right[head]) head++;
  while (head + tail < most && left.at(-1 - tail) === right.at(-1 - tail)) tail++;

  const [removed, added] = [left.slice(head, left.length - tail), right.slice(head, right.length - tail)];
  const middle = diffArrays(removed, added, { timeout: deadlineMs - Date.now() })?.map(
    (part): Block => ({ kind: part.added ? 'added' : part.removed ? 'removed' : 'same', items: part.value }),
  );
  const blocks: Block[] = [
    { kind: 'same', items: left.slice(0, head) },
    ...(middle ??
      ([
        { kind: 'removed', items: removed },
        { kind: 'added', items: added },
      ] as const)),
    { kind: 'same', items: left.slice(left.length - tail) },
  ];
  return blocks.filter(({ items }) => items.length > 0);
}
