/**
 * Answers whether a bucket can restore a moment, for everything that reports on a backup or deletes from it.
 *
 * The answer comes from the Reading that a restore itself would follow, so the two cannot disagree. To ask about the files that a deletion
 * would leave, pass a catalog without the others.
 */
import { type ArchiveError, asProblem } from '../common/errors.js';
import type { Archive } from '../format/archive.js';
import type { Catalog } from './catalog.js';
import type { ReadOptions } from './plan.js';
import { Reading } from './reading.js';

export interface Question extends ReadOptions {
  /** `listed` rests on names and records. `read` also fetches every file that the restore uses, and checks its content. */
  readonly evidence: 'listed' | 'read';
  /** True to ask only about the moment of the full that `full` names. The default is the latest moment. */
  readonly isFullAlone?: boolean;
}

export interface Verdict {
  /** The error that the restore would end with. */
  readonly problem: ArchiveError | undefined;
  /** Undefined if the restore could not even begin. */
  readonly reading: Reading | undefined;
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
    if (target.kind !== 'latest') return { reading, problem: undefined };
    const { latest, problems } = reading.timeline;
    const unreadable = latest === undefined ? problems.at(-1) : undefined;
    return { reading, problem: unreadable ?? (await reading.shortfall())?.after(latest) };
  } catch (error) {
    return { reading, problem: asProblem(error) };
  }
}
