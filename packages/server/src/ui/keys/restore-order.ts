/** Orders the writes of a restore: by key, except that the keys of a job group keep their queue order (api's recipes/queue/copying.ts). */
import { groupPrefixOf, inGroupOrder } from '@quorate/api/internal';
import type { Key } from '@quorate/store';
import type { Difference, DifferenceVisitor } from '@quorate/store/browse/changes';
import type { Sliced } from '@quorate/store/browse/view';

/** Visits differences in key order. Returns the key to resume from if the visitor stopped early. */
type Walk = (from: Key, visitor: DifferenceVisitor) => Sliced<Key | undefined>;

/** Like `walk`, in the order of a restore. A step that begins within a group reads the whole group again. */
export function* inRestoreOrder(walk: Walk, first: Key, visitor: DifferenceVisitor): Sliced<Key | undefined> {
  const held: Difference[] = [];
  let heldGroup: Key | undefined;
  let refused: Key | undefined;
  const offerHeld = (): boolean => {
    const sorted = inGroupOrder(held.splice(0), ({ right }) => right);
    const begin = sorted.findIndex(({ key }) => key === first);
    refused ??= sorted.find((one, at) => at >= begin && !visitor.takes(one))?.key;
    return refused === undefined;
  };
  const next = yield* walk(groupPrefixOf(first) ?? first, {
    takes: (one) => {
      const group = groupPrefixOf(one.key);
      if (group !== heldGroup && !offerHeld()) return false;
      heldGroup = group;
      if (group === undefined) return visitor.takes(one);
      held.push(one);
      return true;
    },
    isOver: () => visitor.isOver(),
  });
  return offerHeld() ? next : refused;
}
