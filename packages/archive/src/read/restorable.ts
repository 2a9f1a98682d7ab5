/**
 * Answers whether a bucket can restore a moment, for everything that reports on a backup or deletes from it.
 *
 * The answer comes from the Reading that a restore itself would follow, so the two cannot disagree. To ask about the files that a deletion
 * would leave, pass a catalog without the others.
 */
import { type ArchiveError, asProblem, damaged } from '../common/errors.js';
import type { Archive } from '../format/archive.js';
import { parseLogName } from '../format/names.js';
import type { Catalog } from './catalog.js';
import type { ReadOptions } from './plan.js';
import { Reading } from './reading.js';

export interface Question extends ReadOptions {
  /** `listed` rests on names, records and notes. `read` also fetches every file that the restore uses, and checks its content. */
  readonly evidence: 'listed' | 'read';
  /** True to ask only about the moment of the full that `full` names. The default is the latest moment. */
  readonly isFullAlone?: boolean;
}

export interface Verdict {
  /** The error that the restore would end with. */
  readonly problem: ArchiveError | undefined;
  /** Undefined if the restore could not even begin. */
  readonly reading: Reading | undefined;
  /** The last index up to which the files are known to lead, or 0. */
  readonly reach: number;
}

function knownDamage({ timeline, full }: Reading): ArchiveError | undefined {
  const bad = timeline.notes.bad.find((name) => name === full.name || (parseLogName(name)?.last ?? 0) > full.index);
  return bad === undefined ? undefined : damaged(bad, '`quorate backup verify` has failed at it');
}

/** Rejects only if the bucket fails. */
export async function restorable(archive: Archive, catalog: Catalog, question: Question): Promise<Verdict> {
  let reading: Reading | undefined;
  try {
    const full = catalog.timelines.flatMap(({ fulls }) => fulls).find(({ name }) => name === question.full)?.record;
    const revision = question.isFullAlone === true ? full?.revision : undefined;
    const target = revision === undefined ? ({ kind: 'latest' } as const) : ({ kind: 'revision', revision } as const);
    reading = await Reading.open(archive, catalog, target, question);
    if (question.evidence === 'read') {
      for await (const _part of reading.state());
      for await (const _batch of reading.log());
    }
    if (target.kind !== 'latest') return { reading, problem: undefined, reach: reading.full.index };
    const { latest, problems } = reading.timeline;
    const unreadable = latest === undefined ? problems.at(-1) : undefined;
    if (unreadable !== undefined) return { reading, problem: unreadable, reach: 0 };
    const bad = question.evidence === 'listed' ? knownDamage(reading) : undefined;
    if (bad !== undefined) return { reading, problem: bad, reach: 0 };
    return { reading, problem: (await reading.shortfall())?.after(latest), reach: reading.lastIndex };
  } catch (error) {
    return { reading, problem: asProblem(error), reach: 0 };
  }
}
