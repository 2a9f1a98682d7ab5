/** A point in a cluster's history: a log index with its revision and time. Log files and full backups store moments. */
export interface Moment {
  /** Index of the last entry that had been applied. */
  readonly index: number;
  /** The store's revision after that entry. */
  readonly revision: number;
  /** Milliseconds since 1970, UTC, on the uploading member's clock. An integer. */
  readonly timeMs: number;
  /** True if the entry was uploaded before it was applied, so that `revision` is only a lower bound. */
  readonly isUnapplied?: true;
}

/** The latest time that a Date can hold. */
export const TIME_MS_MAX = 8.64e15;

export function describeTime(timeMs: number): string {
  return new Date(timeMs).toISOString();
}

export function describeRevision({ revision, isUnapplied }: Moment): string {
  return `revision ${revision}${isUnapplied ? ' or later' : ''}`;
}

export function describeMoment(moment: Moment): string {
  return `${describeTime(moment.timeMs)} (${describeRevision(moment)})`;
}

/** Copies the fields of a moment out of a larger record. */
export function momentOf({ index, revision, timeMs, isUnapplied }: Moment): Moment {
  return { index, revision, timeMs, ...(isUnapplied && { isUnapplied }) };
}
