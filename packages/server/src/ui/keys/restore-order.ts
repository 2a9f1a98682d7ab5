/** The order of a restore: that of the keys, except within the line of a queue's group (api's recipes/queue/copying.ts). */
import { inLineOrder, lineOf } from '@quorate/api/recipes/queue/copying';
import type { Key } from '@quorate/store';
import type { Difference, DifferenceVisitor } from '@quorate/store/browse/changes';
import type { Sliced } from '@quorate/store/browse/view';

/** Offers differences in the order of their keys, and returns the key at which it has ended early, if it has. */
type Walk = (from: Key, visitor: DifferenceVisitor) => Sliced<Key | undefined>;

/** Like `walk`, in the order of a restore. A step that begins within a line reads the whole line again. */
export function* inRestoreOrder(walk: Walk, first: Key, visitor: DifferenceVisitor): Sliced<Key | undefined> {
  const held: Difference[] = [];
  let heldLine: Key | undefined;
  let refused: Key | undefined;
  const offerHeld = (): boolean => {
    const sorted = inLineOrder(held.splice(0), ({ right }) => right);
    const begin = sorted.findIndex(({ key }) => key === first);
    refused ??= sorted.find((one, at) => at >= begin && !visitor.takes(one))?.key;
    return refused === undefined;
  };
  const next = yield* walk(lineOf(first) ?? first, {
    takes: (one) => {
      const line = lineOf(one.key);
      if (line !== heldLine && !offerHeld()) return false;
      heldLine = line;
      if (line === undefined) return visitor.takes(one);
      held.push(one);
      return true;
    },
    isOver: () => visitor.isOver(),
  });
  return offerHeld() ? next : refused;
}
