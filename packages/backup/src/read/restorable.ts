/**
 * Checks whether a bucket can restore a moment, for everything that reports on a backup or deletes from it.
 *
 * The check uses the same RestoreReader as a restore, so the two cannot disagree. To test a deletion beforehand, pass a
 * catalog with only the files that would remain.
 */
import { type ArchiveError, damagedFileError, toFileError } from '../common/errors.js';
import type { Archive } from '../format/archive.js';
import { parseLogName } from '../format/names.js';
import type { Catalog, Timeline } from './catalog.js';
import type { ArchiveReadOptions } from './plan.js';
import { RestoreReader } from './restore-reader.js';

/**
 * Parses a full backup's state, and rejects with an ArchiveError if the state was already corrupt when its checksums
 * were computed.
 */
export type StateCheck = (reader: RestoreReader) => Promise<unknown>;

export interface RestoreCheckOptions extends ArchiveReadOptions {
  /**
   * The depth of the check. `listed` uses file names and metadata. `read` also downloads and checks every file that the
   * restore needs.
   */
  readonly depth: 'listed' | 'read';
  /** Validates the full backup's state in a `read` check. The default checks only the files' integrity. */
  readonly checkState?: StateCheck | undefined;
  /** True to check only the full backup that `full` names, without the log after it. */
  readonly isFullBackupOnly?: boolean;
}

export interface RestoreCheckResult {
  /** The error that the restore would end with. */
  readonly problem: ArchiveError | undefined;
  /** Undefined if the restore could not even begin. */
  readonly reader: RestoreReader | undefined;
  /** The last log index that a restore is known to reach, or 0. */
  readonly reachableIndex: number;
}

async function readFiles(reader: RestoreReader): Promise<void> {
  for await (const _part of reader.state());
}

/** Returns an error for each file that `backup verify` has found damaged, and that retention has not deleted. */
export function recordedDamage({ notes, fulls, earliest }: Timeline): ArchiveError[] {
  const exists = (name: string): boolean =>
    fulls.some((full) => full.name === name) || (parseLogName(name)?.last ?? 0) > (earliest?.index ?? 0);
  return notes.bad.filter(exists).map((name) => damagedFileError(name, 'it failed `quorate backup verify`'));
}

/**
 * Returns the damage that `backup verify` has recorded for a needed file. That command replays the files, so it finds
 * more than a read does.
 */
function damageInNeededFiles({ timeline, full }: RestoreReader, withLog: boolean): ArchiveError | undefined {
  return recordedDamage(timeline).find(
    ({ file = '' }) => file === full.name || (withLog && (parseLogName(file)?.last ?? 0) > full.index),
  );
}

/** Rejects only if the bucket fails. */
export async function checkRestorable(
  archive: Archive,
  catalog: Catalog,
  options: RestoreCheckOptions,
): Promise<RestoreCheckResult> {
  let reader: RestoreReader | undefined;
  try {
    const full = catalog.timelines.flatMap(({ fulls }) => fulls).find(({ name }) => name === options.full)?.record;
    const revision = options.isFullBackupOnly === true ? full?.revision : undefined;
    const target = revision === undefined ? ({ kind: 'latest' } as const) : ({ kind: 'revision', revision } as const);
    reader = await RestoreReader.open(archive, catalog, target, options);

    if (options.depth === 'read') {
      await (options.checkState ?? readFiles)(reader);
      for await (const _batch of reader.log());
    }

    if (target.kind !== 'latest') {
      return { reader, problem: damageInNeededFiles(reader, false), reachableIndex: reader.full.index };
    }

    const { latest, problems } = reader.timeline;
    const unreadable = latest === undefined ? problems.at(-1) : undefined;
    if (unreadable !== undefined) return { reader, problem: unreadable, reachableIndex: 0 };
    const bad = damageInNeededFiles(reader, true);
    if (bad !== undefined) return { reader, problem: bad, reachableIndex: 0 };

    return {
      reader,
      problem: (await reader.incompleteLogError())?.withLastGood(latest),
      reachableIndex: reader.lastIndex,
    };
  } catch (error) {
    return { reader, problem: toFileError(error), reachableIndex: 0 };
  }
}
