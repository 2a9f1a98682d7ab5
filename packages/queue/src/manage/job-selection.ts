/** Chooses the jobs of one transaction that changes many jobs (many-jobs.ts). */
import type { KeyValue } from '@quorate/store/backend/backend';
import { unparsedJobIn } from '../common/keys.js';
import type { JobState } from '../inspect/inspection.js';

/** Maximum bytes of the jobs in one batch, unless a single job has more. */
const BYTES_MAX = 512 * 1024;

export interface JobSelection {
  readonly state: JobState;
  readonly group?: string | undefined;
  /** The revision after which a job that is added, fails or is done is left alone. Default: none. */
  readonly seenRevision?: number | undefined;
  /** The result of checkDelays(), if all delays of that revision are to be promoted. */
  readonly checkedRevision?: number | undefined;
}

export interface SelectedJob {
  readonly id: string;
  readonly found: KeyValue;
  /** Undefined for a result whose value has not been read. */
  readonly job: ReturnType<typeof unparsedJobIn>;
}

export interface BatchResult {
  /** Number of ids that have been dealt with, from the first on. */
  readonly taken: number;
  readonly changed: number;
}

export function isQueued(state: JobState): boolean {
  return state !== 'failed' && state !== 'done';
}

/**
 * Returns the selected jobs among the first ids, and the number of those ids. `records` has the stored job of each id.
 * The jobs are either all parents or none is, because the change of a parent also writes the keys of its parts.
 */
export function selectJobs(
  ids: readonly string[],
  records: readonly (KeyValue | undefined)[],
  { state, group, seenRevision = Number.POSITIVE_INFINITY }: JobSelection,
  parentsMax: number,
): { readonly jobs: readonly SelectedJob[]; readonly taken: number; readonly areParents: boolean } {
  const jobs: SelectedJob[] = [];
  let [taken, bytes, areParents] = [0, 0, false];

  for (; taken < ids.length; taken++) {
    const found = records[taken];
    if (found === undefined || (isQueued(state) ? found.createRevision : found.modRevision) > seenRevision) continue;
    bytes += found.value.length;
    if (taken > 0 && bytes > BYTES_MAX) break;
    const job = found.value.length === 0 ? undefined : unparsedJobIn(found.value);
    // A program may have keys of its own below the queue's name. Only the results are in a folder of the queue's.
    if (job === undefined && state !== 'done') continue;
    if (group !== undefined && job?.group !== group) continue;

    const isParent = state !== 'done' && job?.parts !== undefined;
    if (jobs.length === 0) areParents = isParent;
    else if (isParent !== areParents || (isParent && jobs.length === parentsMax)) break;
    jobs.push({ id: ids[taken] as string, found, job });
  }
  return { jobs, taken, areParents };
}
