/** Lists and removes the repeats of a queue. */
import { when } from '@quorate/api';
import { truncateText } from '@quorate/api/common';
import { QueueKeys, REPEAT_IDS, removeJob, repeatIn, repeatRangeOf, unparsedJobIn } from '@quorate/api/internal';
import type { RepeatRow, WorkCalls } from '@quorate/ui/protocol/work';
import type { PageCallContext } from '../common/call.js';
import { conflict } from '../common/errors.js';
import { boundedStore } from './bounded-store.js';
import { PAGE_ROWS } from './pages.js';
import { PREVIEW_CHARS, READ_BYTES_MAX } from './queues.js';

const OVERDUE_MS = 5_000;

function rowOf(keys: QueueKeys, found: Parameters<typeof repeatIn>[1]): RepeatRow | undefined {
  const repeat = repeatIn<string>(keys, found, unparsedJobIn);
  if (repeat === undefined) return undefined;
  const { id, pattern, timeZone, nextAt, value } = repeat;
  return {
    id,
    pattern,
    timeZone,
    nextAt,
    isOverdue: nextAt + OVERDUE_MS < Date.now(),
    json: truncateText(value, PREVIEW_CHARS),
  };
}

export async function listRepeats(
  { queue, after }: WorkCalls['repeats']['request'],
  context: PageCallContext,
): Promise<WorkCalls['repeats']['response']> {
  const [{ kv }, keys, { signal }] = [boundedStore(context, READ_BYTES_MAX), new QueueKeys(queue), context];
  const { keyValues, more } = await kv.range({ ...repeatRangeOf(keys, after), limit: PAGE_ROWS, signal });
  const { count: total } = await kv.range({ ...repeatRangeOf(keys), countOnly: true, signal });
  const next = more ? keyValues.at(-1)?.key.toString().slice(keys.of('jobs', REPEAT_IDS).length) : undefined;
  return { rows: keyValues.flatMap((found) => rowOf(keys, found) ?? []), next, total };
}

/** A repeat that is gone counts as removed, so the request can be repeated. */
export async function removeRepeat(
  { queue, id, ...seen }: WorkCalls['repeat/remove']['request'],
  { store, signal }: PageCallContext,
): Promise<void> {
  const keys = new QueueKeys(queue);
  const key = keys.of('jobs', REPEAT_IDS + id);
  // Each run writes the repeat's record, so its revision cannot tell whether the plan is still the same.
  for (
    let found = await store.kv.get(key, { signal });
    found !== undefined;
    found = await store.kv.get(key, { signal })
  ) {
    const row = rowOf(keys, found);
    if (row?.pattern !== seen.pattern || row.timeZone !== seen.timeZone || row.json !== seen.json) {
      throw conflict('the repeat has changed meanwhile, so this request has done nothing');
    }
    const isUnchanged = when.modRevision(key, '=', found.modRevision);
    if (await removeJob(store, keys, REPEAT_IDS + id, () => ({ signal }), [isUnchanged])) return;
  }
}
