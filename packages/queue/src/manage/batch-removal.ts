/**
 * Removes many jobs in one transaction. A job may have a dozen keys, but most have one. So the store first counts each
 * kind of key in the *span* from the first id to the last. A kind without keys there needs no deletions, only the
 * condition that its span is still empty.
 */
import type { CallOptions } from '@quorate/store/arguments/call-options';
import { decodeUtf8 } from '@quorate/store/arguments/values';
import type { Condition, KeyValue, Operation, RangeResult } from '@quorate/store/backend/backend';
import { op, when } from '@quorate/store/backend/operations';
import type { BasicStore } from '@quorate/store/basic-store';
import { octets } from '@quorate/store/common/octets';
import { freeIdOperation } from '../common/dedup-keys.js';
import { dequeueOperations } from '../common/job-operations.js';
import { type QueueKeys, RESULTS } from '../common/keys.js';
import { endPartOperations, nested, partEndOf } from '../common/parts.js';
import { QueueReader } from '../common/reader.js';
import { type JobState, KEY_KIND_BY_STATE } from '../inspect/inspection.js';
import { type BatchResult, isQueued, type JobSelection, type SelectedJob, selectJobs } from './job-selection.js';
import { CONCURRENT_REMOVALS, commitRemoval, removeJob } from './removal.js';

/** The prefixes of the keys that a job in some state may have. */
interface Prefixes {
  /** The job's own key. */
  readonly record: string;
  /** The keys that show that the job has left the state. */
  readonly exits: readonly string[];
  /** The keys that go with the job, apart from those that its value names. */
  readonly others: readonly string[];
}

interface Batch {
  readonly jobs: readonly SelectedJob[];
  readonly taken: number;
  readonly areParents: boolean;
  /** The prefixes that have keys in the span. */
  readonly inUse: ReadonlySet<string>;
  /** The revision at which the span held no other jobs, if there is one. */
  readonly aloneAt: number | undefined;
}

function prefixesOf(keys: QueueKeys, state: JobState): Prefixes {
  const [claims, delays] = [keys.of('claims', ''), keys.of('delays', '')];
  const ended = [keys.of(RESULTS, ''), keys.dedupKey('')];
  if (!isQueued(state)) {
    return {
      record: keys.of(KEY_KIND_BY_STATE[state], ''),
      exits: [],
      others: state === 'failed' ? ended : [keys.dedupKey('')],
    };
  }

  const record = keys.of('jobs', '');
  const others = [...ended, keys.marker('alone', ''), keys.marker('shared', ''), keys.marker('postponed', '')];
  if (state === 'waiting') return { record, exits: [claims, delays], others };
  return { record, exits: state === 'delayed' ? [claims] : [], others: [...others, delays] };
}

export function spanOf(prefix: string, ids: readonly string[]): { readonly from: string; readonly to: string } {
  return { from: prefix + ids[0], to: `${prefix}${ids.at(-1)}\0` };
}

/** Reads the first of these jobs, whose ids must be in the order of their keys. */
export async function readBatch(reader: QueueReader, ids: readonly string[], selection: JobSelection): Promise<Batch> {
  const { keys } = reader;
  const { state, group } = selection;
  const { record, exits, others } = prefixesOf(keys, state);
  const rangeOf = (prefix: string): { key: Uint8Array; rangeEnd: Uint8Array } => {
    const { from, to } = spanOf(prefix, ids);
    return { key: octets(from), rangeEnd: octets(to) };
  };

  const prefixes = [...exits, ...others];
  const ranges = [rangeOf(record), ...prefixes.map(rangeOf)];
  const counted = await reader.read(ranges.map((range) => ({ ...range, countOnly: true })));
  const [recordCount, ...counts] = counted.map(({ count }) => count);
  const inUse = new Set(prefixes.filter((_, at) => counts[at] !== 0));

  const keysOnly = group === undefined && state === 'done';
  const names = ids.map((id) => record + id);
  const [span]: readonly (RangeResult | undefined)[] =
    recordCount === ids.length ? await reader.read([{ ...rangeOf(record), limit: ids.length, keysOnly }]) : [];
  const isSpan = span?.count === ids.length && span.keyValues.every(({ key }, at) => decodeUtf8(key) === names[at]);
  let records: readonly (KeyValue | undefined)[] = isSpan ? span.keyValues : await reader.get(names, { keysOnly });

  for (const prefix of exits.filter((one) => inUse.has(one))) {
    const found = await reader.get(ids.map((id) => prefix + id));
    records = records.map((one, at) => (found[at] === undefined ? one : undefined));
  }
  const batch = selectJobs(ids, records, selection, CONCURRENT_REMOVALS);
  return { ...batch, inUse, aloneAt: isSpan && batch.jobs.length === batch.taken ? span.revision : undefined };
}

/**
 * Removes the first of these jobs, whose ids must be in the order of their keys. Returns undefined, and has changed
 * nothing, if one of them may have changed meanwhile.
 */
export async function removeBatch(
  store: BasicStore,
  keys: QueueKeys,
  given: readonly string[],
  selection: JobSelection,
  remaining: () => CallOptions,
): Promise<BatchResult | undefined> {
  const { state } = selection;
  const { record, exits, others } = prefixesOf(keys, state);
  const candidates = state === 'running' ? given.slice(0, CONCURRENT_REMOVALS) : given;
  const batch = await readBatch(new QueueReader(store, keys, remaining), candidates, selection);
  const { jobs, taken, inUse, aloneAt } = batch;
  const ids = jobs.map(({ id }) => id);
  if (ids.length === 0) return { taken, changed: 0 };

  if (state === 'running' || batch.areParents) {
    const removals = jobs.map(({ id, found }) => {
      const guards = [when.createRevision(found.key, '=', found.createRevision)];
      guards.push(...exits.map((prefix) => when.absent(prefix + id)));
      if (state === 'running') guards.push(when.exists(keys.of('claims', id)));
      return removeJob(store, keys, id, remaining, guards);
    });
    return { taken, changed: (await Promise.all(removals)).filter(Boolean).length };
  }

  const [compare, deletions, puts]: [Condition[], Operation[], Operation[]] = [[], [], []];
  for (const prefix of [...exits, ...others]) {
    if (!inUse.has(prefix)) compare.push(when.createRevision(spanOf(prefix, ids), '=', 0));
    else if (exits.includes(prefix)) compare.push(...ids.map((id) => when.absent(prefix + id)));
    else if (prefix === keys.dedupKey('')) puts.push(...ids.map((id) => freeIdOperation(prefix + id)));
    else deletions.push(...ids.map((id) => op.delete(prefix + id)));
  }

  if (isQueued(state)) {
    for (const { id, job } of jobs) {
      if (job?.group !== undefined) {
        deletions.push(op.delete(keys.behind(id)), op.delete(keys.groupPrefix(job.group) + id));
      }
      if (job !== undefined) deletions.push(...dequeueOperations(keys, id, job));
    }
    puts.push(...endPartOperations(...jobs.map(({ id, job }) => job && partEndOf(keys, id, job, 'removed'))));
  }

  if (aloneAt === undefined) {
    compare.push(...jobs.map(({ found }) => when.modRevision(found.key, '=', found.modRevision)));
    deletions.push(...jobs.map(({ found }) => op.delete(found.key)));
  } else compare.push(when.modRevision(spanOf(record, ids), '<', aloneAt + 1));

  const operations = [...(aloneAt === undefined ? [] : [op.delete(spanOf(record, ids))]), ...nested(deletions)];
  const { succeeded, results } = await commitRemoval(
    store,
    compare,
    [...operations, ...nested(puts)],
    operations,
    remaining,
  );
  if (!succeeded) return undefined;
  // The condition on a span does not notice a job that another process has deleted.
  return { taken, changed: aloneAt !== undefined && results[0]?.kind === 'delete' ? results[0].deleted : ids.length };
}
