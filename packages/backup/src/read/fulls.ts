/** Lists the fulls of a timeline, and checks that each is whole. */
import type { ListedFile } from '../bucket/bucket.js';
import { type ArchiveError, asProblem, fileError } from '../common/errors.js';
import { mapInParallel } from '../common/prefetch.js';
import type { Archive, StoredFullRecord } from '../format/archive.js';
import {
  doneName,
  type FullRef,
  fullName,
  fullsFolder,
  parseFullName,
  partName,
  suspicionName,
} from '../format/names.js';

/** A full with neither `record` nor `problem` lacks `done`: its upload is in progress, or was given up. */
export interface Full extends FullRef {
  readonly name: string;
  readonly files: readonly ListedFile[];
  /** Stored bytes of all files. */
  readonly bytes: number;
  /** The content of `done`, if that is readable and every part exists. */
  readonly record?: StoredFullRecord;
  /** The reason why a full that has `done` cannot be used. */
  readonly problem?: ArchiveError;
  /** See ownership.ts. Only the catalog sets this field, because it needs the log. */
  readonly mayBeOfCopy?: boolean;
}

export interface UsableFull extends Full {
  readonly record: StoredFullRecord;
}

export function isUsable(full: Full): full is UsableFull {
  return full.record !== undefined;
}

/** True if the upload was completed, whatever has happened to the files since. */
export function isFinished(full: Full): boolean {
  return full.record !== undefined || full.problem !== undefined;
}

/** True if the files are sound, but the state in them may be wrong. */
export function isSuspect(full: Full): boolean {
  return full.mayBeOfCopy === true || isContradicted(full);
}

/** True if a check has found the full's member to differ. */
export function isContradicted(full: Full): boolean {
  return full.files.some(({ name }) => name === suspicionName(full, 'doubt'));
}

/** True if the full's state differs from another, and nothing has said which is right. The cluster's later states may then be wrong as well. */
export function isInConflict(full: Full): boolean {
  return full.files.some(({ name }) => name === suspicionName(full, 'dispute'));
}

/** No later check ends a conflict: equal members may share the wrong state, or have been equal only before it arose. */
export function conflictWarning(conflicting: readonly Full[], data: string): string | undefined {
  if (conflicting.length === 0) return undefined;
  const names = conflicting.map(({ name }) => name).join(' and ');
  return `a check or a rehearsal has found a difference at ${names}, so ${data} may be wrong, and no later file is deleted: see docs/operating/emergencies/backup-fails.md#full-backups-that-disagree`;
}

async function examined(
  archive: Archive,
  full: Full,
  known: StoredFullRecord | undefined,
  signal: AbortSignal,
): Promise<Full> {
  const names = new Set(full.files.map(({ name }) => name));
  if (!names.has(doneName(full))) return full;
  try {
    const record = known ?? (await archive.readDone(full, signal));
    const missing = record.parts.map((_part, at) => partName(full, at)).find((name) => !names.has(name));
    return missing === undefined
      ? { ...full, record }
      : { ...full, problem: fileError('missing', missing, 'is missing') };
  } catch (error) {
    const problem = asProblem(error);
    // Retention has removed `done` since the listing.
    return problem.kind === 'missing' ? full : { ...full, problem };
  }
}

/** Returns the fulls in the order of their indexes. `earlier` is an earlier result under the same keys, and saves reading `done` again. */
export async function listFulls(
  archive: Archive,
  timeline: string,
  signal?: AbortSignal,
  earlier: readonly Full[] = [],
): Promise<Full[]> {
  const known = new Map(earlier.map(({ name, record }) => [name, record]));
  const fulls = new Map<string, Full & { files: ListedFile[]; bytes: number }>();
  for await (const page of archive.bucket.list(fullsFolder(timeline), '', signal)) {
    for (const file of page) {
      const ref = parseFullName(file.name);
      if (ref === undefined) continue;
      const name = fullName(ref);
      const full = fulls.get(name) ?? { ...ref, name, files: [], bytes: 0 };
      fulls.set(name, full);
      full.files.push(file);
      full.bytes += file.bytes;
    }
  }
  const listed = await mapInParallel(
    [...fulls.values()],
    (full, each) => examined(archive, full, known.get(full.name), each),
    signal,
  );
  // An idle cluster replaces a full with one at the same index.
  return listed.toSorted(
    (one, other) => one.index - other.index || (one.record?.timeMs ?? 0) - (other.record?.timeMs ?? 0),
  );
}
