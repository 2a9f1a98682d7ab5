/**
 * Finds out since when a job has been ready. The end of a delay or of a claim leaves nothing in the present keys, so a
 * binary search of the store's history finds the revision, which is then given a time.
 *
 * The age is inexact in these cases:
 * - The job became ready before the history begins. The age may include its last delay, and counts from add() if no
 *   later job gives a time.
 * - A group's first job was added while no worker ran. Its age starts again when the group gets its turn.
 * - A stopping worker has returned the job. The age may include that attempt.
 * - The store reports no dates of revisions: etcd, and a shared directory's other processes. After a group's turn,
 *   a crash or retry(), the age counts from the next job that was added, and is 0 without one. After promote(), it
 *   counts from the time at which the job was due.
 */
import type { MessageInit, RangeRequest } from '@quorate/proto';
import { decodeUtf8 } from '@quorate/store/arguments/values';
import type { KeyValue } from '@quorate/store/backend/backend';
import { StoreError } from '@quorate/store/common/errors';
import { octets } from '@quorate/store/common/octets';
import { type StoredJob, unparsedJobIn } from '../common/keys.js';
import type { QueueReader } from '../common/reader.js';

/** Maximum jobs whose history is searched. */
const SEARCHED_MAX = 10;
const MARKER_KINDS = ['postponed', 'alone', 'shared'] as const;

export interface ReadyJob {
  readonly id: string;
  /** A revision before which the job's present wait cannot have begun. */
  readonly revision: number;
  /**
   * The job's group with the position keys that were read, in key order. Set if the job is first there but lacks the
   * group lock.
   */
  readonly line?: { readonly prefix: string; readonly places: readonly KeyValue[] };
}

/**
 * Returns the wall-clock time at which the oldest of the jobs became ready. All are ready at `latest`. `sampled` are
 * keys of any of the queue's jobs.
 */
export async function readySince(
  reader: QueueReader,
  ready: readonly ReadyJob[],
  sampled: readonly KeyValue[],
  latest: number,
): Promise<number> {
  const { keys } = reader;
  // The first jobs may all have been requeued just now, so the choice is spread over all ages.
  const step = Math.ceil(ready.length / SEARCHED_MAX);
  const chosen = ready.toSorted((one, other) => one.revision - other.revision).filter((_, at) => at % step === 0);
  const markers = await reader.get(chosen.flatMap(({ id }) => MARKER_KINDS.map((kind) => keys.marker(kind, id))));
  let jobs: readonly ReadyJob[] = chosen.map((job, at) => {
    const own = markers.slice(MARKER_KINDS.length * at, MARKER_KINDS.length * (at + 1));
    return { ...job, revision: Math.max(job.revision, ...own.map((marker) => marker?.modRevision ?? 0)) };
  });

  let low = Math.min(...jobs.map(({ revision }) => revision));
  let [high, isCompacted] = [Math.max(low, latest), false];
  // Most jobs are ready from their last write on, so the search begins there.
  for (let at = low; low < high; at = Math.floor((low + high) / 2)) {
    const found = await unlessCompacted(readyAt(reader, jobs, at));
    if (found !== undefined && found.length > 0) [jobs, high] = [found, at];
    else [low, isCompacted] = [at + 1, found === undefined];
  }

  const { id, revision: written } = jobs.reduce((one, other) => (other.revision < one.revision ? other : one));
  const revision = isCompacted ? Math.max(written, await groupLockRevisionOf(reader, id)) : high;
  const dateMs = await reader.dateOf(revision);
  if (dateMs !== undefined) return dateMs;

  // If the store records no time for revisions, as with etcd, the times come from the queue's own keys.
  const [delay] = (await readBefore(reader, keys.of('delays', id), revision)) ?? [];
  if (delay !== undefined) return Number(decodeUtf8(delay.value)) || reader.nowMs;
  const later = sampled.filter(({ createRevision }) => createRevision >= revision);
  const [next] = later.toSorted((one, other) => one.createRevision - other.createRevision);
  if (next !== undefined) return (await addedAtOf(reader, next)) ?? reader.nowMs;
  const job = isCompacted || revision === written ? await storedOf(reader, keys.of('jobs', id)) : undefined;
  return job?.failedAt ?? (isCompacted ? job?.addedAt : undefined) ?? reader.nowMs;
}

/** Returns the jobs that were ready at an earlier revision. */
async function readyAt(reader: QueueReader, jobs: readonly ReadyJob[], revision: number): Promise<readonly ReadyJob[]> {
  const { keys } = reader;
  const written = jobs.filter((job) => job.revision <= revision);
  const ranges = written.flatMap(({ id, line: group }): MessageInit<RangeRequest>[] => [
    { key: octets(keys.of('delays', id)) },
    { key: octets(keys.of('claims', id)) },
    group === undefined
      ? { key: octets(keys.behind(id)) }
      : { key: octets(group.prefix), rangeEnd: new Uint8Array([...(group.places.at(-1) as KeyValue).key, 0]) },
  ]);
  const found = await reader.read(ranges.map((range) => ({ ...range, revision, countOnly: true })));

  return written.filter(({ line: group }, at) => {
    const [delays, claims, inGroup] = found.slice(3 * at, 3 * at + 3).map(({ count }) => count);
    // A key that has left the group since then belonged to a job before this one.
    const kept = group?.places.filter(({ modRevision }) => modRevision <= revision).length ?? 0;
    return delays === 0 && claims === 0 && inGroup === kept;
  });
}

/** Relocks the revision at which a job got its group's lock, or 0. */
async function groupLockRevisionOf(reader: QueueReader, id: string): Promise<number> {
  const group = (await storedOf(reader, reader.keys.of('jobs', id)))?.group;
  return group === undefined ? 0 : ((await reader.get([reader.keys.groupPrefix(group)]))[0]?.modRevision ?? 0);
}

/**
 * Returns the time at which a job's key was created. That time is unknown after retry(), which keeps the first
 * `addedAt`.
 */
async function addedAtOf(reader: QueueReader, { key, createRevision }: KeyValue): Promise<number | undefined> {
  const { keys } = reader;
  const id = decodeUtf8(key).slice(keys.of('jobs', '').length);
  const [failed] = (await readBefore(reader, keys.of('failed', id), createRevision)) ?? [];
  return failed === undefined ? (await storedOf(reader, keys.of('jobs', id)))?.addedAt : undefined;
}

async function storedOf(reader: QueueReader, name: string): Promise<StoredJob | undefined> {
  const [found] = await reader.get([name], { keysOnly: false });
  return found && unparsedJobIn(found.value);
}

function readBefore(
  reader: QueueReader,
  name: string,
  revision: number,
): Promise<readonly (KeyValue | undefined)[] | undefined> {
  return unlessCompacted(reader.get([name], { revision: revision - 1, keysOnly: false }));
}

function unlessCompacted<Result>(read: Promise<Result>): Promise<Result | undefined> {
  return read.catch((error: unknown) => {
    if (error instanceof StoreError && error.code === 'compacted') return undefined;
    throw error;
  });
}
