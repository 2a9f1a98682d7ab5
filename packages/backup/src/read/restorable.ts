/**
 * Checks whether a bucket can restore a moment, for everything that reports on a backup or deletes from it.
 *
 * The check uses the same RestoreReader as a restore, so the two cannot disagree. To test a deletion beforehand, pass a catalog with only
 * the files that would remain.
 */
import { type ArchiveError, asProblem, damaged } from '../common/errors.js';
import type { Archive } from '../format/archive.js';
import { parseLogName } from '../format/names.js';
import type { Catalog, Timeline } from './catalog.js';
import type { ArchiveReadOptions } from './plan.js';
import { Reading } from './reading.js';

/** Parses a full backup's state, and rejects with an ArchiveError if the state was already corrupt when its checksums were computed. */
export type StateCheck = (reading: Reading) => Promise<unknown>;

export interface RestoreQuestion extends ArchiveReadOptions {
  /** The depth of the check. `listed` uses file names and metadata. `read` also downloads and checks every file that the restore needs. */
  readonly evidence: 'listed' | 'read';
  /** Validates the full backup's state in a `read` check. The default checks only the files' integrity. */
  readonly checkState?: StateCheck | undefined;
  /** True to check only the full backup that `full` names, without the log after it. */
  readonly isFullAlone?: boolean;
}

export interface RestoreVerdict {
  /** The error that the restore would end with. */
  readonly problem: ArchiveError | undefined;
  /** Undefined if the restore could not even begin. */
  readonly reading: Reading | undefined;
  /** The last log index that a restore is known to reach, or 0. */
  readonly reach: number;
}

async function readFiles(reading: Reading): Promise<void> {
  for await (const _part of reading.state());
}

/** Returns an error for each file that `backup verify` has found damaged, and that retention has not deleted. */
export function notedDamage({ notes, fulls, earliest }: Timeline): ArchiveError[] {
  const exists = (name: string): boolean =>
    fulls.some((full) => full.name === name) || (parseLogName(name)?.last ?? 0) > (earliest?.index ?? 0);
  return notes.bad.filter(exists).map((name) => damaged(name, '`quorate backup verify` has failed at it'));
}

/**
 * Returns the damage that `backup verify` has recorded for a needed file. That command replays the files, so it finds more than a read
 * does.
 */
function knownDamage({ timeline, full }: Reading, withLog: boolean): ArchiveError | undefined {
  return notedDamage(timeline).find(
    ({ file = '' }) => file === full.name || (withLog && (parseLogName(file)?.last ?? 0) > full.index),
  );
}

/** Rejects only if the bucket fails. */
export async function restorable(
  archive: Archive,
  catalog: Catalog,
  question: RestoreQuestion,
): Promise<RestoreVerdict> {
  let reading: Reading | undefined;
  try {
    const full = catalog.timelines.flatMap(({ fulls }) => fulls).find(({ name }) => name === question.full)?.record;
    const revision = question.isFullAlone === true ? full?.revision : undefined;
    const target = revision === undefined ? ({ kind: 'latest' } as const) : ({ kind: 'revision', revision } as const);
    reading = await Reading.open(archive, catalog, target, question);
    if (question.evidence === 'read') {
      await (question.checkState ?? readFiles)(reading);
      for await (const _batch of reading.log());
    }
    if (target.kind !== 'latest') return { reading, problem: knownDamage(reading, false), reach: reading.full.index };
    const { latest, problems } = reading.timeline;
    const unreadable = latest === undefined ? problems.at(-1) : undefined;
    if (unreadable !== undefined) return { reading, problem: unreadable, reach: 0 };
    const bad = knownDamage(reading, true);
    if (bad !== undefined) return { reading, problem: bad, reach: 0 };
    return { reading, problem: (await reading.shortfall())?.after(latest), reach: reading.lastIndex };
  } catch (error) {
    return { reading, problem: asProblem(error), reach: 0 };
  }
}
