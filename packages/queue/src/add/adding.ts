/** Writes new jobs, and finds out after a lost response whether this call has added them. */

import { firstKeyValueOf } from '@quorate/recipes/common/results';
import { decodeUtf8, describeValue } from '@quorate/store/arguments/values';
import type { Condition, Operation, OperationResult, TxnResult } from '@quorate/store/backend/backend';
import { op, when } from '@quorate/store/backend/operations';
import { BasicStore } from '@quorate/store/basic-store';
import { type Bounds, shareDeadline } from '@quorate/store/common/bounds';
import { StoreError } from '@quorate/store/common/errors';
import { type FallbackResult, withFallback } from '@quorate/store/common/fallback';
import type { Transaction } from '@quorate/store/writes/writes';
import { DedupKeys, isIdFree, retryLimiter } from '../common/dedup-keys.js';
import { type QueueKeys, type StoredJob, textOfJob, unparsedJobIn } from '../common/keys.js';
import { orderKeyOf } from '../common/order-keys.js';
import { register } from '../common/registry.js';

/** A job that is ready to be written. */
export interface PreparedJob {
  readonly id: string;
  /** The token in the stored job. Undefined if the id is random, and so no other call can have used it. */
  readonly token: string | undefined;
  readonly priority: number;
  /** The operations that put the job into the queue. */
  readonly success: readonly Operation[];
  /** True if the write must not check the job's deduplication key (dedup-keys.ts). */
  readonly skipsDedupKey?: true;
  /**
   * True if the job's caller may retry it apart from the others in its write. Otherwise the first job's deduplication
   * key covers all.
   */
  readonly hasOwnCaller?: true;
}

/** The result of adding a job. */
export interface AddResult {
  readonly id: string;
  /** False if a job with this id exists already, or was recently completed. */
  readonly added: boolean;
}

type PartResult = Pick<TxnResult, 'succeeded' | 'results'>;

/** All tokens have one length, so that a job at the size limit is always accepted or always refused. */
export function newToken(store: BasicStore): string {
  return Math.floor(store.random() * 36 ** 8)
    .toString(36)
    .padStart(8, '0');
}

const sequences = new WeakMap<BasicStore, number>();

/** Returns the operations that put a job into the queue. */
export function enqueueOperations(
  store: BasicStore,
  keys: QueueKeys,
  id: string,
  valueJson: string,
  job: Omit<StoredJob, 'value'>,
): readonly Operation[] {
  const { priority = 0, group } = job;
  const operations = [op.put(keys.of('jobs', id), textOfJob(valueJson, job))];
  if (priority !== 0) operations.push(op.put(keys.priority(priority, id), ''));
  return group === undefined ? operations : [...operations, ...joinGroupOperations(store, keys, id, group)];
}

/** Returns the operations that put a job at the end of its group. */
export function joinGroupOperations(
  store: BasicStore,
  keys: QueueKeys,
  id: string,
  group: string,
): readonly Operation[] {
  const sequence = Math.max((sequences.get(store) ?? 0) + 1, Math.floor(store.clock.dateMs()) * 1000);
  sequences.set(store, sequence);
  return [op.put(keys.behind(id), ''), op.put(keys.groupPrefix(group) + id, String(sequence))];
}

/** Returns the conditions under which no job has had this id lately. */
export function unusedIdConditions(keys: QueueKeys, id: string): readonly Condition[] {
  return [...jobKeysOf(keys, id).map((key) => when.absent(key)), isIdFree(keys.dedupKey(id))];
}

function jobKeysOf(keys: QueueKeys, id: string): readonly string[] {
  return [keys.of('jobs', id), keys.of('failed', id), keys.of('done', id)];
}

/**
 * Adds one job. A producer's user may have permissions only on the job's own keys, and none on deduplication keys
 * (dedup-keys.ts). The fallback is `withExplicitId`: the job as if the caller had chosen its id, so that the worker
 * remembers the id when the job is done.
 */
export async function addJob(
  store: BasicStore,
  keys: QueueKeys,
  job: PreparedJob,
  withExplicitId: () => PreparedJob,
  call: Bounds,
): Promise<AddResult> {
  const [dedupKeys, remaining] = [DedupKeys.of(store, keys.name), shareDeadline(store.clock, call)];
  try {
    if (!dedupKeys.areDenied) return (await addJobs(store, keys, [job], call))[0] as AddResult;
  } catch (error) {
    if (!(error instanceof StoreError) || error.kind !== 'denied') throw error;
  }

  const [result] = await addJobs(store, keys, [{ ...withExplicitId(), skipsDedupKey: true }], remaining());
  dedupKeys.areDenied = true;
  return result as AddResult;
}

/**
 * Adds the jobs of several callers, with random ids, in one transaction. Each caller gets an error that names its own
 * job.
 */
export async function addBatched(
  store: BasicStore,
  keys: QueueKeys,
  jobs: readonly PreparedJob[],
): Promise<readonly (AddResult | Promise<AddResult>)[]> {
  try {
    return await addJobs(
      store,
      keys,
      jobs.map((job) => ({ ...job, hasOwnCaller: true })),
      {},
    );
  } catch (error) {
    if (!(error instanceof StoreError) || error.outcome !== 'unknown') throw error;
    return jobs.map((job) => Promise.reject(unknownOutcomeError([job], error)));
  }
}

/**
 * Adds jobs with different ids in one transaction. Unlike commit(), the write does not use the space that a full store
 * reserves for workers.
 */
export async function addJobs(
  store: BasicStore,
  keys: QueueKeys,
  jobs: readonly PreparedJob[],
  call: Bounds,
): Promise<AddResult[]> {
  const {
    result,
    unknownOutcome: doubt,
    remaining,
  } = await write(store, keys, jobs, call).catch((error: unknown) => {
    throw error instanceof StoreError && error.outcome === 'unknown' ? unknownOutcomeError(jobs, error) : error;
  });
  await register(store, keys.name, remaining());

  let part = 0;
  return jobs.map(({ id, token }) => {
    if (token === undefined) return { id, added: true };
    const { succeeded, results } = result[part++] as PartResult;
    if (succeeded || doubt === undefined) return { id, added: succeeded };
    const found = tokenIn(results);
    // A stored job may have no token.
    if (!found) throw unknownOutcomeError(jobs, doubt);
    return { id, added: found === token };
  });
}

/**
 * Writes one nested transaction for each job whose id the caller chose, and a last one for all jobs with random ids.
 */
async function write(
  store: BasicStore,
  keys: QueueKeys,
  jobs: readonly PreparedJob[],
  call: Bounds,
): Promise<FallbackResult<readonly PartResult[]>> {
  const orderKey = orderKeyOf(keys, jobs, () => newToken(store));
  const withExplicitId = jobs.filter(({ token }) => token !== undefined);
  const explicitIdParts = (isRepeated: boolean): Transaction[] =>
    withExplicitId.map(({ id, success, skipsDedupKey }) => {
      const jobKeys = jobKeysOf(keys, id);
      const compare = skipsDedupKey ? jobKeys.map((key) => when.absent(key)) : unusedIdConditions(keys, id);
      return { compare, success, failure: isRepeated ? jobKeys.map((key) => op.get(key)) : [] };
    });

  const random = jobs.filter(({ token }) => token === undefined);
  const ids = random.filter(({ hasOwnCaller }, at) => at === 0 || hasOwnCaller).map(({ id }) => id);
  if (ids.length === 0) {
    return await withFallback(BasicStore.backendOf(store), call, (bounds, isRetry) =>
      send(store, explicitIdParts(isRetry), orderKey, bounds),
    );
  }

  const [dedupKeys, names] = [DedupKeys.of(store, keys.name), ids.map((id) => keys.dedupKey(id))];
  const compare = [...names, ...ids.map((id) => keys.of('jobs', id))].map((key) => when.absent(key));
  const writeWithDedupKeys = (): Promise<FallbackResult<readonly PartResult[]>> => {
    const success = [...random.flatMap((job) => job.success), ...dedupKeys.writeOperations(names)];
    const last = { compare, success, failure: [] };
    const limited = retryLimiter(store);
    return withFallback(BasicStore.backendOf(store), call, (bounds, isRetry) =>
      send(store, [...explicitIdParts(isRetry), last], orderKey, isRetry ? limited(bounds) : bounds),
    );
  };

  const written = await writeWithDedupKeys().catch((error: unknown) => {
    if (!(error instanceof StoreError) || error.code !== 'lease-not-found') throw error;
    dedupKeys.loseLease();
    return writeWithDedupKeys();
  });
  if (written.unknownOutcome === undefined) dedupKeys.confirm(names, written.result.at(-1)?.results.at(-1));
  return written;
}

async function send(
  store: BasicStore,
  parts: readonly Transaction[],
  orderKey: string | undefined,
  bounds: Bounds,
): Promise<readonly PartResult[]> {
  // The conditions make the write safe to repeat, so a client need not wait for an unresponsive member.
  const options = { ...bounds, isRepeatedByCaller: true };
  const writes = BasicStore.writesOf(store);
  if (parts.length === 1 && orderKey === undefined) return [await writes.run(parts[0] as Transaction, options)];
  const nested = parts.map(({ compare, success, failure }) => op.txn(compare, success, failure));
  // The order key comes first, so that a dispatcher sees it before its jobs. A repeated write keeps the key's revision.
  const ordering = orderKey === undefined ? [] : [op.txn([when.absent(orderKey)], [op.put(orderKey, '')])];
  const { results } = await writes.run({ compare: [], success: [...ordering, ...nested], failure: [] }, options);
  const added = results.slice(ordering.length).filter((result) => result.kind === 'txn');

  // A program may add the same jobs again and again. Without a worker, their order keys would pile up.
  const isKeyNew = results[0]?.kind === 'txn' && results[0].succeeded;
  if (orderKey !== undefined && isKeyNew && !added.some(({ succeeded }) => succeeded)) {
    await store.kv.delete(orderKey, bounds).catch(() => {});
  }
  return added;
}

function tokenIn(jobKeys: readonly OperationResult[]): string | undefined {
  const [queued, failed, done] = jobKeys.map(firstKeyValueOf);
  const stored = queued ?? failed;
  return stored === undefined ? done && decodeUtf8(done.value) : unparsedJobIn(stored.value)?.token;
}

function unknownOutcomeError([job, another]: readonly PreparedJob[], cause: StoreError): StoreError {
  if (another !== undefined) return cause;
  const message = `${cause.message}; the job may have been added, so repeat add() with the id ${describeValue(job?.id)}`;
  return new StoreError(cause.code, 'unknown', message, { cause });
}
