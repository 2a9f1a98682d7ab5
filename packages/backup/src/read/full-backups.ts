/** Lists the full backups of a timeline, and checks that each is complete. */
import type { ListedFile } from '../bucket/bucket.js';
import { type ArchiveError, fileError, toFileError } from '../common/errors.js';
import { mapInParallel } from '../common/prefetch.js';
import type { Archive, StoredManifest } from '../format/archive.js';
import {
  type FullBackupRef,
  fullBackupName,
  fullBackupsFolder,
  manifestName,
  parseFullBackupName,
  partName,
  suspectMarkerName,
} from '../format/names.js';

/**
 * A full backup in the bucket. With neither `record` nor `problem`, it lacks its manifest: the upload is in progress,
 * or was abandoned.
 */
export interface FullBackup extends FullBackupRef {
  readonly name: string;
  readonly files: readonly ListedFile[];
  /** Stored bytes of all files. */
  readonly bytes: number;
  /** The content of the manifest, if that is readable and every part exists. */
  readonly record?: StoredManifest;
  /** The reason why a full backup that has a manifest cannot be used. */
  readonly problem?: ArchiveError;
  /**
   * True if a cluster on cloned disks may have written this backup (ownership.ts). Only the catalog sets the field,
   * because that needs the log.
   */
  readonly mayBeOfCopy?: boolean;
}

export interface UsableFullBackup extends FullBackup {
  readonly record: StoredManifest;
}

export function isUsable(full: FullBackup): full is UsableFullBackup {
  return full.record !== undefined;
}

/** True if the upload was completed, whatever has happened to the files since. */
export function isFinished(full: FullBackup): boolean {
  return full.record !== undefined || full.problem !== undefined;
}

/** True if the files are intact, but the state in them may be wrong. */
export function isSuspect(full: FullBackup): boolean {
  return full.mayBeOfCopy === true || isFromDivergedMember(full);
}

/** True if a consistency check found that the member which uploaded this backup differs from the majority. */
export function isFromDivergedMember(full: FullBackup): boolean {
  return full.files.some(({ name }) => name === suspectMarkerName(full, 'doubt'));
}

/**
 * True if the backup's state differs from another member's or from a replay, and either may be right. Later states may
 * then be wrong too.
 */
export function hasUnresolvedMismatch(full: FullBackup): boolean {
  return full.files.some(({ name }) => name === suspectMarkerName(full, 'dispute'));
}

/**
 * Warns of unresolved mismatches. A later consistency check clears none: equal members may share the wrong state, or
 * have been equal only before it arose.
 */
export function mismatchWarning(conflicting: readonly FullBackup[], data: string): string | undefined {
  if (conflicting.length === 0) return undefined;
  const names = conflicting.map(({ name }) => name).join(' and ');
  return (
    `a check or a rehearsal has found a difference at ${names}, so ${data} may be wrong. All later backup files ` +
    'are being kept: see docs/operating/backup.md#full-backups-that-disagree'
  );
}

async function withManifest(
  archive: Archive,
  full: FullBackup,
  known: StoredManifest | undefined,
  signal: AbortSignal,
): Promise<FullBackup> {
  const names = new Set(full.files.map(({ name }) => name));
  if (!names.has(manifestName(full))) return full;

  try {
    const record = known ?? (await archive.readManifest(full, signal));
    const missing = record.parts.map((_part, at) => partName(full, at)).find((name) => !names.has(name));
    return missing === undefined
      ? { ...full, record }
      : { ...full, problem: fileError('missing', missing, 'is missing') };
  } catch (error) {
    const problem = toFileError(error);
    // Retention has removed the manifest since the listing.
    return problem.kind === 'missing' ? full : { ...full, problem };
  }
}

/**
 * Returns the full backups, sorted by index. `earlier` is a previous result with the same keys, and saves reading the
 * manifests again.
 */
export async function listFullBackups(
  archive: Archive,
  timeline: string,
  signal?: AbortSignal,
  earlier: readonly FullBackup[] = [],
): Promise<FullBackup[]> {
  const known = new Map(earlier.map(({ name, record }) => [name, record]));
  const fulls = new Map<string, FullBackup & { files: ListedFile[]; bytes: number }>();
  for await (const page of archive.bucket.list(fullBackupsFolder(timeline), '', signal)) {
    for (const file of page) {
      const ref = parseFullBackupName(file.name);
      if (ref === undefined) continue;
      const name = fullBackupName(ref);
      const full = fulls.get(name) ?? { ...ref, name, files: [], bytes: 0 };
      fulls.set(name, full);
      full.files.push(file);
      full.bytes += file.bytes;
    }
  }

  const listed = await mapInParallel(
    [...fulls.values()],
    (full, requestSignal) => withManifest(archive, full, known.get(full.name), requestSignal),
    signal,
  );
  // The time breaks ties, because an idle cluster may take two full backups at the same index.
  return listed.toSorted(
    (one, other) => one.index - other.index || (one.record?.timeMs ?? 0) - (other.record?.timeMs ?? 0),
  );
}
