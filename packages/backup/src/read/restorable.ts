/**
 * Answers whether a bucket can restore a moment, for everything that reports on a backup or deletes from it.
 *
 * The answer comes from the Reading that a restore itself would follow, so the two cannot disagree. To ask about the files that a deletion
 * would leave, pass a catalog without the others.
 */
import { type ArchiveError, asProblem, damaged } from '../common/errors.js';
import type { Archive } from '../format/archive.js';
import { parseLogName } from '../format/names.js';
import type { Catalog, Timeline } from './catalog.js';
import type { ArchiveReadOptions } from './plan.js';
import { Reading } from './reading.js';

/** Reads a full's state, and rejects with an ArchiveError if it was damaged before its files were sealed. */
export type StateCheck = (reading: Reading) => Promise<unknown>;

export interface RestoreQuestion extends ArchiveReadOptions {
  /** `listed` rests on names, records and notes. `read` also fetches every file that the restore uses, and checks its content. */
  readonly evidence: 'listed' | 'read';
  /** Used for the evidence `read`. The default checks only the files. */
  readonly checkState?: StateCheck | undefined;
  /** True to ask only about the moment of the full that `full` names. The default is the latest moment. */
  readonly isFullAlone?: boolean;
}

export interface RestoreVerdict {
  /** The error that the restore would end with. */
  readonly problem: ArchiveError | undefined;
  /** Undefined if the restore could not even begin. */
  readonly reading: Reading | undefined;
  /** The last index up to which the files are known to lead, or 0. */
  readonly reach: number;
}

async function readFiles(reading: Reading): Promise<void> {
  for await (const _part of reading.state());
}

/** Returns an error for each file that a rehearsal has found damaged, and that retention has not deleted. */
export function notedDamage({ notes, fulls, earliest }: Timeline): ArchiveError[] {
  const exists = (name: string): boolean =>
    fulls.some((full) => full.name === name) || (parseLogName(name)?.last ?? 0) > (earliest?.index ?? 0);
  return notes.bad.filter(exists).map((name) => damaged(name, '`quorate backup verify` has failed at it'));
}

/** A rehearsal replays the files, so it may have found more than reading them does. */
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
