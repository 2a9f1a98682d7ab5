/** Adds or changes one job. A request that is repeated, or that rests on an old view of the job, changes nothing. */
import { type Condition, when } from '@quorate/api';
import { QueueKeys, removeJob } from '@quorate/queue/internal';
import type { WorkCalls } from '@quorate/ui/protocol/work';
import type { PageCallContext } from '../common/call.js';
import { conflict, notFound } from '../common/errors.js';

type Add = WorkCalls['job/add'];
type Change = WorkCalls['job/change']['request'];
/** `json` is the parsed value. */
type NewJob = Omit<Add['request'], 'json'> & { readonly json: unknown };

export async function addJob(request: NewJob, { store, signal }: PageCallContext): Promise<Add['response']> {
  const { queue, json, once, id = once, group, delayMs = 0, priority = 0 } = request;
  const adding = await store.queue(queue).prepare(json, { id, group, delayMs, priority, signal });
  // The id alone would not do: a worker with `rememberMs: 0` forgets it when the job is done.
  const { repeated = false, results } = await store.txn().do(adding).commit({ once, signal });
  const isAdded = results[0]?.kind === 'txn' && results[0].succeeded;
  if (isAdded || id === once) return { id, isRepeat: !isAdded };
  const reason = repeated ? 'this request was sent before, and ' : '';
  throw conflict(`${reason}a job with this id already exists or was recently completed`);
}

const STATE_FOR = { retry: 'failed ', promote: 'delayed ', remove: '' } as const;

function guardsOf(keys: QueueKeys, { id, change, seenRevision, seenState }: Change): Condition[] {
  const isUnwritten = (kind: Parameters<QueueKeys['of']>[0]): Condition =>
    when.modRevision(keys.of(kind, id), '<', seenRevision + 1);
  const hasNotEnded = [isUnwritten('failed'), isUnwritten('.queue/results')];
  if (change !== 'remove' || seenState === undefined || seenState === 'failed' || seenState === 'done') {
    return [...hasNotEnded, isUnwritten('jobs'), isUnwritten('claims'), isUnwritten('delays')];
  }

  // A job that keeps being postponed is written more often than a user can confirm its removal.
  const isSameJob = when.createRevision(keys.of('jobs', id), '<', seenRevision + 1);
  return [...hasNotEnded, isSameJob, ...(seenState === 'running' ? [] : [when.absent(keys.of('claims', id))])];
}

export async function changeJob(request: Change, { store, signal }: PageCallContext): Promise<void> {
  const { queue, id, change } = request;
  const keys = new QueueKeys(queue);
  const guards = guardsOf(keys, request);
  const isAsSeen = async (): Promise<boolean> =>
    (
      await store
        .txn()
        .when(...guards)
        .commit({ signal })
    ).succeeded;

  // Only a removal needs the guards in its own write: the other changes apply to a single state anyway.
  const isChanged =
    change === 'remove'
      ? await removeJob(store, keys, id, () => ({ signal }), guards)
      : (await isAsSeen()) && (await store.queue(queue)[change](id, { signal }));
  if (isChanged) return;
  if (await isAsSeen()) throw notFound(`the queue no longer has a ${STATE_FOR[change]}job with this id`);
  throw conflict('the job has changed meanwhile, so this request has done nothing. Check its state');
}
