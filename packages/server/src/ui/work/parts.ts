/** Lists the parts of a job, and says what each pending part waits for. */

import { partIn, QueueKeys } from '@quorate/queue/internal';
import type { KeyValue } from '@quorate/state-machine';
import { prefixInterval } from '@quorate/state-machine/keyspace/key-ranges';
import { truncateText } from '@quorate/store/common';
import type { PartRow, WorkCalls } from '@quorate/ui/protocol/work';
import type { PageCallContext } from '../common/call.js';
import { countUnderPrefix, hasKey, keyOf, mayRead, rowsOf } from './pages.js';
import { jobOf, PREVIEW_CHARS } from './queues.js';
import { pageByState } from './state-pages.js';

const STATES = ['failed', 'removed', 'lost', 'pending', 'done'] as const;

/** Returns the keys of a pending or failed part's queue, if the caller may read them. */
function readableKeysOf({ state, queue }: PartRow, context: PageCallContext): QueueKeys | undefined {
  const keys = new QueueKeys(queue);
  const hasJob = state === 'pending' || state === 'failed';
  return hasJob && mayRead(context, prefixInterval(keyOf(keys.prefix))) ? keys : undefined;
}

function previewOf(error: string): string {
  return truncateText(error, PREVIEW_CHARS) + (error.length > PREVIEW_CHARS ? '…' : '');
}

function rowOf(found: KeyValue, context: PageCallContext): PartRow | undefined {
  // The result is the record's last field. Parsed, it could take thirty times its size.
  const value = Buffer.from(found.value.buffer, found.value.byteOffset, found.value.length);
  const end = value.indexOf(',"result":');
  const part = partIn(end === -1 ? value : Buffer.concat([value.subarray(0, end), Buffer.from('}')]));
  if (part === undefined) return undefined;

  const { id, queue, state, error } = part;
  const row = { id, queue, state, error: typeof error === 'string' ? previewOf(error) : undefined };
  const keys = readableKeysOf(row, context);
  // The walk reads an older revision, so a part that has ended meanwhile is not lost.
  const isCurrent = (): boolean => context.executor.store().get(found.key)?.modRevision === found.modRevision;
  if (keys === undefined || hasKey(context, keys.of('jobs', id)) || !isCurrent()) return row;
  if (state === 'pending') return { ...row, state: 'lost' };
  return hasKey(context, keys.of('failed', id)) ? row : { ...row, state: 'removed' };
}

async function withActivity(row: PartRow, context: PageCallContext): Promise<PartRow> {
  const keys = readableKeysOf(row, context);
  if (keys === undefined) return row;
  if (row.state === 'failed') return hasKey(context, keys.of('jobs', row.id)) ? { ...row, activity: 'retried' } : row;
  if (hasKey(context, keys.of('claims', row.id))) return { ...row, activity: 'running' };
  if (hasKey(context, keys.of('delays', row.id))) {
    const { waitsForParts, error, dueAt } = (await jobOf(context.store, keys, row.id, context.signal)) ?? {};
    return waitsForParts ? { ...row, activity: 'parts' } : { ...row, activity: 'delayed', error, dueAt };
  }
  if (hasKey(context, keys.paused)) return { ...row, activity: 'paused' };
  return { ...row, activity: countUnderPrefix(context, keys.workers) === 0 ? 'no-worker' : 'waiting' };
}

export async function listParts(
  request: WorkCalls['job/parts']['request'],
  context: PageCallContext,
): Promise<WorkCalls['job/parts']['response']> {
  const prefix = new QueueKeys(request.queue).parts(request.id);
  const page = await pageByState(request, context, { prefix, states: STATES, rowOf: (found) => rowOf(found, context) });
  return { ...page, rows: await rowsOf(page.rows, (row) => withActivity(row, context), 2) };
}
