/** Counts the ready jobs of a long queue. counts() only estimates them, which cannot explain why jobs wait. */
import type { QueueKeys } from '@quorate/queue/internal';
import type { KeyValue } from '@quorate/state-machine';
import { prefixInterval } from '@quorate/state-machine/keyspace/key-ranges';
import { NO_VERSION } from '@quorate/state-machine/keyspace/versions';
import type { PageCallContext } from '../common/call.js';
import { countUnderPrefix, keyOf, mayRead } from './pages.js';
import { inSlices } from './slices.js';

/** Work of reading one position key, and of looking its delay up. */
const POSITION_WORK = 24;

function sequenceOf({ value }: KeyValue): number {
  return Number(Buffer.from(value).toString());
}

function isBefore(one: KeyValue, other: KeyValue): boolean {
  return (one.modRevision - other.modRevision || sequenceOf(one) - sequenceOf(other)) < 0;
}

/** Counts the waiting jobs that are behind another of their group. Returns undefined above `jobsMax` grouped jobs. */
export async function countBehind(
  keys: QueueKeys,
  jobsMax: number,
  context: PageCallContext,
): Promise<number | undefined> {
  if (!mayRead(context, prefixInterval(keyOf(keys.prefix)))) return undefined;
  if (countUnderPrefix(context, keys.behind('')) === 0) return 0;
  if (countUnderPrefix(context, keys.groups) > jobsMax) return undefined;

  const [groups, delays] = [keyOf(keys.groups), keyOf(keys.of('delays', ''))];
  return await inSlices(context, function* (view) {
    /** The first job of each group: its lock key, or until a worker has written that, its oldest position key. */
    const firsts = new Map<string, { readonly found: KeyValue; readonly isCounted: boolean }>();
    let count = 0;

    const walk = view.walk(view.visibleIntervals([prefixInterval(groups)]), view.revision);
    for (let key = walk.key; key !== undefined; walk.next(), key = walk.key) {
      if (view.spend(POSITION_WORK)) yield;
      const version = yield* view.versionAt(walk.head, view.revision);
      const group = key.slice(0, key.indexOf('/', groups.length) + 1);
      if (version === NO_VERSION || group === '') continue;

      const [found, first] = [view.keyValue(version), firsts.get(group)];
      const isCounted = key !== group && context.executor.store().get(delays + key.slice(group.length)) === undefined;
      if (isCounted) count += 1;
      // The lock key sorts before the positions.
      if (first === undefined || (first.found.key !== group && isBefore(found, first.found))) {
        firsts.set(group, { found, isCounted });
      }
    }

    return count - [...firsts.values()].filter(({ isCounted }) => isCounted).length;
  });
}
