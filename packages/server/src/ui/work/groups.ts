/** Finds a queue's largest groups. A group costs a few lookups, however many jobs it has. */
import type { Store } from '@quorate/api';
import { isGroup, QueueKeys } from '@quorate/queue/internal';
import { BYTES_PER_WORK, SEEK_WORK } from '@quorate/state-machine/browse/view';
import { prefixInterval } from '@quorate/state-machine/keyspace/key-ranges';
import type { JobGroup, LargestGroups } from '@quorate/ui/protocol/work';
import type { PageCallContext } from '../common/call.js';
import { boundedStore, readOrFallback } from './bounded-store.js';
import { countUnderPrefix, keyOf, rowsOf } from './pages.js';
import { firstIdOfGroup, jobOf, READ_BYTES_MAX } from './queues.js';
import { inSlices } from './slices.js';

/** Maximum numbers of groups to compare and to show. */
const COMPARED_MAX = 10_000;
const SHOWN_MAX = 10;

export async function largestGroups(
  { name }: { readonly name: string },
  context: PageCallContext,
): Promise<LargestGroups> {
  const { signal } = context;
  const [store, keys] = [boundedStore(context, READ_BYTES_MAX), new QueueKeys(name)];
  // This read also checks the caller's permission, which the walk does not.
  const { count } = await store.kv.range({ prefix: keys.groups, countOnly: true, signal });
  if (count === 0) return { rows: [], total: 0, isMore: false };

  const found = await rank(keys, context);
  const withFirst = async (group: JobGroup): Promise<JobGroup> => ({
    ...group,
    first: await readOrFallback(firstJobOf(store, keys, group, signal), () => undefined),
  });
  return { ...found, rows: await rowsOf(found.rows, withFirst, 1) };
}

/**
 * Ranks groups by size. A group's wait queue has one key per job: the `turn` key for the first job, and a position key
 * for each other.
 */
function rank(keys: QueueKeys, context: PageCallContext): Promise<LargestGroups> {
  const prefix = keyOf(keys.groups);
  return inSlices(context, function* (view) {
    const rows: JobGroup[] = [];
    let total = 0;
    const walk = view.walk(view.visibleIntervals([prefixInterval(prefix)]), view.revision);
    for (let left = COMPARED_MAX, key = walk.key; key !== undefined && left > 0; left--, key = walk.key) {
      if (view.spend(2 * SEEK_WORK + key.length / BYTES_PER_WORK)) yield;

      const slash = key.indexOf('/', prefix.length);
      if (slash === -1) {
        walk.next();
        continue;
      }

      walk.seek(prefixInterval(key.slice(0, slash + 1)).end);
      const escaped = Buffer.from(key.slice(prefix.length, slash), 'latin1').toString();
      const name = escaped.replaceAll(/%25|%2F/g, decodeURIComponent);
      const jobs = isGroup(name) ? countUnderPrefix(context, keys.groupPrefix(name)) : 0;
      if (jobs === 0) continue;

      total += 1;
      rows.splice(rows.findLastIndex((other) => other.jobs >= jobs) + 1, 0, { name, jobs });
      rows.splice(SHOWN_MAX);
    }

    return { rows, total, isMore: walk.key !== undefined };
  });
}

async function firstJobOf(
  store: Store,
  keys: QueueKeys,
  group: JobGroup,
  signal: AbortSignal,
): Promise<JobGroup['first']> {
  const id = await firstIdOfGroup(store, keys.groupPrefix(group.name), signal);
  const job = id === undefined ? undefined : await jobOf(store, keys, id, signal);
  return job && { id: job.id, state: job.state, error: job.error, dueAt: job.dueAt, waitsForParts: job.waitsForParts };
}
