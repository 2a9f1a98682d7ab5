/**
 * Finds the jobs that could start now, for counts(), the metrics and the web page. The store has no index of ready
 * jobs, so the cost is bounded by reading a *sample*: the first jobs in the order of their ids.
 *
 * In a queue that is longer than the sample, the result is inexact in these cases:
 * - Grouped jobs that were added with a delay, and have not had their turn, may lower `ready` by their number. It is 0,
 *   without an age, if they outnumber the ready jobs and no job of the sample is ready.
 * - Without a worker, groups in which no job has had its turn count only within the first 4,000 jobs by group, but at
 *   least eight do.
 * - If the sample has no ready job, the age comes from a search for one, and is absent if about 20 steps find none.
 *   etcd sorts the jobs for each step, which can take a second at 50,000 jobs.
 *
 * In any queue, the age is absent and `ready` may equal `waiting` if the user may not read all of `<queue>/.queue/`,
 * the member is busy, or the reads take over half of the call's deadline.
 */
import type { CallOptions } from '@quorate/store/arguments/call-options';
import { type KeyRange, prefixRange } from '@quorate/store/arguments/selection';
import { decodeUtf8 } from '@quorate/store/arguments/values';
import type { KeyValue, RangeResult } from '@quorate/store/backend/backend';
import type { BasicStore } from '@quorate/store/basic-store';
import { shareDeadline } from '@quorate/store/common/bounds';
import { StoreError } from '@quorate/store/common/errors';
import { octets } from '@quorate/store/common/octets';
import { type QueueKeys, REPEAT_IDS } from '../common/keys.js';
import { QueueReader } from '../common/reader.js';
import { type QueueCounts, stateCountsOf } from './inspection.js';
import { type ReadyJob, readySince } from './ready-since.js';

const SAMPLE_JOBS = 250;
/** Maximum requests that look for a ready job beyond the sample. */
const READS_MAX = 64;
/**
 * Maximum number of reads of the groups' keys, and of keys in each. A read skips the rest of the group in which the
 * previous one ended.
 */
const GROUP_READS_MAX = 8;
const POSITIONS_PER_READ_MAX = 500;
/**
 * Milliseconds for which a store reuses the ready jobs of a long queue. A producer may call counts() before each add().
 */
const REUSE_MS = 1_000;

interface Readiness {
  readonly count: number;
  /** Wall-clock time at which the oldest ready job became ready. */
  readonly sinceMs?: number;
  /** False if a read has failed. */
  readonly isComplete: boolean;
}

/** The cached readiness of long queues, by prefix, oldest first. */
type ReadinessCache = Map<string, Readiness & { readonly readMs: number }>;

const READINESS_CACHES = new WeakMap<BasicStore, ReadinessCache>();

interface Sample {
  readonly revision: number;
  readonly jobs: RangeResult;
  readonly ready: readonly ReadyJob[];
  /**
   * Least number of ready jobs in the sample's whole range. A job that is both delayed and blocked by its group lowers
   * it, unless the sample has the job.
   */
  readonly readyMin: number;
}

/** Whether `oldestReadyMs` comes from only a part of the queue, so that an older ready job may exist. */
export function isAgeSampled({ running, waiting, delayed }: Omit<QueueCounts, 'ready'>): boolean {
  return running + waiting + delayed > SAMPLE_JOBS;
}

/** Counts the jobs in each state. The search for ready jobs then gets half of the remaining deadline. */
export async function countsOf(store: BasicStore, keys: QueueKeys, call: CallOptions): Promise<QueueCounts> {
  const { clock } = store;
  const left = shareDeadline(clock, call);
  const counts = await stateCountsOf(store, keys, call);

  const isIdle = counts.paused || counts.waiting === 0;
  const recent = isAgeSampled(counts) && !isIdle ? cacheOf(store) : undefined;
  if (recent === undefined) READINESS_CACHES.get(store)?.delete(keys.prefix);
  if (isIdle) return { ...counts, ready: 0 };

  let found: Readiness | undefined = recent?.get(keys.prefix);
  if (found === undefined) {
    const { deadlineMs } = left();
    const half = shareDeadline(clock, { ...call, ...(deadlineMs !== undefined && { deadlineMs: deadlineMs / 2 }) });
    found = await readinessOf(new QueueReader(store, keys, half), counts);
    // A concurrent call may have finished first. Replacing its entry would disturb the map's order.
    if (found.isComplete && recent?.has(keys.prefix) === false) {
      recent.set(keys.prefix, { ...found, readMs: clock.nowMs() });
    }
  }

  const { count, sinceMs } = found;
  const age = sinceMs !== undefined && { oldestReadyMs: Math.max(0, Math.round(clock.dateMs() - sinceMs)) };
  return { ...counts, ready: Math.min(counts.waiting, count), ...age };
}

/** Returns the store's cached results that are younger than REUSE_MS. */
function cacheOf(store: BasicStore): ReadinessCache {
  const recent: ReadinessCache = READINESS_CACHES.get(store) ?? new Map();
  READINESS_CACHES.set(store, recent);
  for (const [prefix, { readMs }] of recent) {
    if (store.clock.nowMs() - readMs < REUSE_MS) break;
    recent.delete(prefix);
  }
  return recent;
}

/**
 * Returns an incomplete result after a timeout, overload or denial, because a caller may need only the counts of the
 * states.
 */
async function readinessOf(reader: QueueReader, counts: Omit<QueueCounts, 'ready'>): Promise<Readiness> {
  let count = counts.waiting;
  try {
    const all = prefixRange(octets(reader.keys.of('jobs', '')));
    const sample = await sampleOf(reader, all, SAMPLE_JOBS);

    // Only a worker's dispatcher grants group locks, so without a worker a group's first job may still be marked as
    // blocked.
    const mayHaveUnlockedGroups = counts.workers === 0 && sample.readyMin < counts.waiting;
    const firsts = mayHaveUnlockedGroups ? await firstJobsOfUnlockedGroups(reader, counts.delayed > 0) : [];
    count = sample.readyMin + firsts.length;

    const { jobs, ready, revision } = sample.ready.length > 0 ? sample : await search(reader, all, sample);
    if (ready.length + firsts.length === 0) return { count, isComplete: true };
    const sinceMs = await readySince(reader, [...ready, ...firsts], jobs.keyValues, revision);
    return { count, sinceMs, isComplete: true };
  } catch (error) {
    if (!(error instanceof StoreError) || (error.kind !== 'denied' && !['timeout', 'busy'].includes(error.code))) {
      throw error;
    }
    return { count, isComplete: false };
  }
}

/**
 * Reads the first jobs of a range below `jobs/`. The other prefixes have no more keys than that one, so the same limit
 * covers the same ids.
 */
async function sampleOf(reader: QueueReader, range: KeyRange, limit: number): Promise<Sample> {
  const { keys } = reader;
  const prefixes = [keys.of('jobs', ''), keys.of('claims', ''), keys.of('delays', ''), keys.behind('')];
  // Moving a range bound to another prefix keeps the prefix's last byte: a slash, or the digit 0 for the end of the
  // prefix.
  const stemBytes = octets(keys.of('jobs', '')).length - 1;
  const moved = (key: Uint8Array, prefix: string): Uint8Array =>
    new Uint8Array([...octets(prefix.slice(0, -1)), ...key.subarray(stemBytes)]);
  const pieces = withoutRepeats(keys, range);
  const found = await reader.read(
    pieces.flatMap(({ key, rangeEnd }) =>
      prefixes.map((prefix) => ({ key: moved(key, prefix), rangeEnd: moved(rangeEnd, prefix), limit })),
    ),
  );
  const [jobs, ...others] = prefixes.map((_, at) => {
    const own = found.filter((_, index) => index % prefixes.length === at);
    const keyValues = own.flatMap((one) => one.keyValues).slice(0, limit);
    return { ...own[0], keyValues, count: own.reduce((sum, { count }) => sum + count, 0) };
  }) as unknown as [RangeResult, ...RangeResult[]];

  const idOf = ({ key }: KeyValue, at: number): string => decodeUtf8(key).slice(prefixes[at]?.length);
  const held = new Set(others.flatMap(({ keyValues }, at) => keyValues.map((one) => idOf(one, at + 1))));
  const unseen = others.reduce((sum, { count, keyValues }) => sum + count - keyValues.length, 0);
  const ready = jobs.keyValues
    .map((job) => ({ id: idOf(job, 0), revision: job.modRevision }))
    .filter(({ id }) => !held.has(id));
  return { revision: jobs.revision, jobs, ready, readyMin: Math.max(ready.length, jobs.count - held.size - unseen) };
}

const isBefore = (one: Uint8Array, other: Uint8Array): boolean => octets(one).compare(other) < 0;

/** Returns what a range below `jobs/` has before and after the repeats. */
function withoutRepeats(keys: QueueKeys, { key, rangeEnd }: KeyRange): readonly KeyRange[] {
  const repeats = prefixRange(octets(keys.of('jobs', REPEAT_IDS)));
  return [
    { key, rangeEnd: isBefore(rangeEnd, repeats.key) ? rangeEnd : repeats.key },
    { key: isBefore(key, repeats.rangeEnd) ? repeats.rangeEnd : key, rangeEnd },
  ].filter((piece) => isBefore(piece.key, piece.rangeEnd));
}

/**
 * Halves the range of ids until a sample has a ready job. Counting a range is cheap, so a few such jobs are found among
 * a million others.
 */
async function search(reader: QueueReader, all: KeyRange, whole: Sample): Promise<Sample> {
  let [range, sample] = [all, whole];
  for (let reads = 0; reads < READS_MAX && sample.readyMin > 0 && sample.jobs.count > SAMPLE_JOBS; reads += 3) {
    const [last] = await reader.read([{ ...range, limit: 1, sortOrder: 'DESCEND' }]);
    const middle = between(sample.jobs.keyValues[0]?.key ?? range.key, last?.keyValues[0]?.key ?? range.key);
    const left = await sampleOf(reader, { ...range, rangeEnd: middle }, 1);
    range = left.readyMin > 0 ? { ...range, rangeEnd: middle } : { ...range, key: middle };
    sample = left.readyMin > 0 ? left : await sampleOf(reader, range, 1);
  }
  return sample === whole ? whole : await sampleOf(reader, range, SAMPLE_JOBS);
}

/** Returns a key that is greater than `first`, and not greater than `last`. */
function between(first: Uint8Array, last: Uint8Array): Uint8Array {
  const at = last.findIndex((byte, index) => byte !== first[index]);
  if (at === -1) return last;
  return new Uint8Array([...last.subarray(0, at), Math.ceil(((first[at] ?? 0) + (last[at] as number)) / 2)]);
}

/** Returns the first job of each group that has no lock key, unless that job is delayed. */
async function firstJobsOfUnlockedGroups(reader: QueueReader, hasDelays: boolean): Promise<readonly ReadyJob[]> {
  const { keys } = reader;
  const all = prefixRange(octets(keys.groups));
  const groups = new Map<string, KeyValue[]>();

  for (let [key, reads] = [all.key, 0]; reads < GROUP_READS_MAX; reads++) {
    const [{ keyValues, count }] = (await reader.read([
      { ...all, key, limit: POSITIONS_PER_READ_MAX, keysOnly: false },
    ])) as [RangeResult];
    let groupPrefix: string | undefined;
    for (const position of keyValues) {
      groupPrefix = keys.groupPrefixIn(decodeUtf8(position.key));
      if (groupPrefix !== undefined && groups.get(groupPrefix)?.push(position) === undefined) {
        groups.set(groupPrefix, [position]);
      }
    }

    if (groupPrefix === undefined || count <= POSITIONS_PER_READ_MAX) break;
    key = prefixRange(octets(groupPrefix)).rangeEnd;
  }

  const firsts = [...groups].flatMap(([groupPrefix, positions]) => {
    if (decodeUtf8((positions[0] as KeyValue).key) === groupPrefix) return [];
    const [{ key, modRevision }] = positions.toSorted(
      (one, other) =>
        one.modRevision - other.modRevision || Number(decodeUtf8(one.value)) - Number(decodeUtf8(other.value)),
    ) as [KeyValue];
    return {
      id: decodeUtf8(key).slice(groupPrefix.length),
      revision: modRevision,
      line: { prefix: groupPrefix, places: positions },
    };
  });

  if (!hasDelays) return firsts;
  const delays = await reader.get(firsts.map(({ id }) => keys.of('delays', id)));
  return firsts.filter((_, at) => delays[at] === undefined);
}
