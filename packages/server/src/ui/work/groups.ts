/** Finds a queue's largest groups. A group costs a few lookups, however many jobs it has. */
import type { Store } from '@quorate/api';
import { isGroup, QueueKeys } from '@quorate/queue/internal';
import { BYTES_PER_WORK, SEEK_WORK } from '@quorate/state-machine/browse/view';
import { prefixInterval } from '@quorate/state-machine/keyspace/key-ranges';
import type { JobGroup, LargestGroups } from '@quorate/ui/protocol/work';
import type { PageCallContext } from '../common/call.js';
import { boundedStore, readOrFallback } from './bounded-store.js';
import { countUnderPrefix, hasKey, keyOf, rowsOf } from './pages.js';
import { firstIdsOfGroup, jobOf, READ_BYTES_MAX } from './queues.js';
import { inSlices } from './slices.js';

/** Maximum numbers of groups to compare and to show. */
const COMPARED_MAX = 10_000;
const SHOWN_MAX = 10;

type GroupSize = Pick<JobGroup, 'name' | 'jobs'>;

export async function largestGroups(
  { name }: { readonly name: string },
  context: PageCallContext,
): Promise<LargestGroups> {
  const { signal } = context;
  const [store, keys] = [boundedStore(context, READ_BYTES_MAX), new QueueKeys(name)];
  // These reads also check the caller's permission, which the walk does not.
  const counted = await Promise.all(
    [keys.groups, keys.places].map((prefix) => store.kv.range({ prefix, countOnly: true, signal })),
  );
  if (counted.every(({ count }) => count === 0)) return { rows: [], total: 0, isMore: false };

  const found = await rank(keys, context);
  const withDetails = async (group: GroupSize): Promise<JobGroup> => ({
    ...group,
    parallel: await readOrFallback(store.queue(name).getGroupParallel({ group: group.name, signal }), () => 1),
    ...(await readOrFallback(firstJobsOf(store, keys, group.name, signal), () => ({ places: 0 }))),
  });
  return { ...found, rows: await rowsOf(found.rows, withDetails, 1) };
}

/** Ranks groups by size. Each job has one key in its group: a place, the lock or a position. */
function rank(keys: QueueKeys, context: PageCallContext): Promise<Omit<LargestGroups, 'rows'> & { rows: GroupSize[] }> {
  return inSlices(context, function* (view) {
    const rows: GroupSize[] = [];
    const seen = new Set<string>();
    let isMore = false;
    for (const prefix of [keyOf(keys.groups), keyOf(keys.places)]) {
      const walk = view.walk(view.visibleIntervals([prefixInterval(prefix)]), view.revision);
      for (let left = COMPARED_MAX, key = walk.key; key !== undefined && left > 0; left--, key = walk.key) {
        if (view.spend(4 * SEEK_WORK + key.length / BYTES_PER_WORK)) yield;

        const slash = key.indexOf('/', prefix.length);
        if (slash === -1) {
          walk.next();
          continue;
        }

        walk.seek(prefixInterval(key.slice(0, slash + 1)).end);
        const escaped = Buffer.from(key.slice(prefix.length, slash), 'latin1').toString();
        const name = escaped.replaceAll(/%25|%2F/g, decodeURIComponent);
        const jobs = isGroup(name) && !seen.has(name) ? sizeOf(keys, name, context) : 0;
        if (jobs === 0) continue;

        seen.add(name);
        rows.splice(rows.findLastIndex((other) => other.jobs >= jobs) + 1, 0, { name, jobs });
        rows.splice(SHOWN_MAX);
      }
      isMore ||= walk.key !== undefined;
    }

    return { rows, total: seen.size, isMore };
  });
}

function sizeOf(keys: QueueKeys, group: string, context: PageCallContext): number {
  const groupPrefix = keys.groupPrefix(group);
  const places = keys.placesOf(groupPrefix);
  // The prefix of the places is also the key of the group's limit.
  return countUnderPrefix(context, groupPrefix) + countUnderPrefix(context, places) - Number(hasKey(context, places));
}

async function firstJobsOf(
  store: Store,
  keys: QueueKeys,
  group: string,
  signal: AbortSignal,
): Promise<Pick<JobGroup, 'places' | 'first' | 'isHeldByRemovedJob'>> {
  const ids = await firstIdsOfGroup(store, keys, group, signal);
  if (keys.retainingWorkerIn(ids[0] ?? '') !== undefined) return { places: ids.length, isHeldByRemovedJob: true };
  const job = ids[0] === undefined ? undefined : await jobOf(store, keys, ids[0], signal);
  const first = job && {
    id: job.id,
    state: job.state,
    error: job.error,
    dueAt: job.dueAt,
    waitsForParts: job.waitsForParts,
  };
  return { places: ids.length, first };
}
