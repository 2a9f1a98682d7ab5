/**
 * Orders the writes of a restore: by key, except that the keys of a job group keep their queue order (api's
 * copying.ts of @quorate/queue).
 */
import { groupPrefixOf, inGroupOrder } from '@quorate/queue/internal';
import type { Key } from '@quorate/state-machine';
import type { Difference, DifferenceVisitor } from '@quorate/state-machine/browse/changes';
import type { IncrementalTask } from '@quorate/state-machine/browse/view';

/** Visits differences in key order. Returns the key to resume from if the visitor stopped early. */
type Walk = (from: Key, visitor: DifferenceVisitor) => IncrementalTask<Key | undefined>;

/** Like `walk`, in the order of a restore. A step that begins within a group reads the whole group again. */
export function* inRestoreOrder(walk: Walk, first: Key, visitor: DifferenceVisitor): IncrementalTask<Key | undefined> {
  const buffered: Difference[] = [];
  let bufferedGroup: Key | undefined;
  let refused: Key | undefined;
  const flushGroup = (): boolean => {
    const sorted = inGroupOrder(buffered.splice(0), ({ right }) => right);
    const begin = sorted.findIndex(({ key }) => key === first);
    refused ??= sorted.find((one, at) => at >= begin && !visitor.visit(one))?.key;
    return refused === undefined;
  };

  const next = yield* walk(groupPrefixOf(first) ?? first, {
    visit: (one) => {
      const group = groupPrefixOf(one.key);
      if (group !== bufferedGroup && !flushGroup()) return false;
      bufferedGroup = group;
      if (group === undefined) return visitor.visit(one);
      buffered.push(one);
      return true;
    },
    shouldStop: () => visitor.shouldStop(),
  });
  return flushGroup() ? next : refused;
}
