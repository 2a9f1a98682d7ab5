/**
 * Implements `backup verify`: tests the restore of each timeline (test-restore.ts), and flags damaged files in the
 * bucket.
 */
import { setImmediate } from 'node:timers/promises';
import { ArchiveError, BucketError } from '../common/errors.js';
import type { Moment } from '../common/moment.js';
import type { Archive } from '../format/archive.js';
import { parseLogName } from '../format/names.js';
import { flagDamagedFile, flagSuspectBackup, unflagDamagedFile } from '../format/notes.js';
import { type Catalog, readCatalog, type Timeline } from '../read/catalog.js';
import { isFinished, isUsable } from '../read/full-backups.js';
import { ancestorsOf, parentEndRecordedByChild } from '../read/lineage.js';
import { checkRestorable, recordedDamage } from '../read/restorable.js';
import { withoutTimelines } from '../retention.js';
import { StateMismatchError } from './diagnose-mismatch.js';
import { parseOnlyCheck } from './read-full-backup.js';
import { type TestRestoreResult, testRestore, type VerifyOptions } from './test-restore.js';

const NOT_RECORDED_WARNING =
  'this result could not be recorded in the bucket, so restores and retention will not take it into account: ' +
  'run the command again with credentials that have write access';

export interface VerifyResult extends TestRestoreResult {
  /** Ids of the ancestor timelines that were verified too. */
  readonly ancestors: readonly string[];
}

/**
 * Rejects with an ArchiveError that names the first bad file. A damaged file is also flagged in the bucket, so that the
 * leader takes a full backup if it needs one.
 */
export async function verify(archive: Archive, options: VerifyOptions = {}): Promise<VerifyResult> {
  const catalog = await readCatalog(archive, options.signal);
  try {
    return await verifyWithAncestors(archive, catalog, options);
  } catch (error) {
    // Retention may have deleted the oldest files meanwhile.
    if (!(error instanceof ArchiveError) || error.kind !== 'missing') throw error;
    const later = await readCatalog(archive, options.signal);
    const hasExpired = ({ id, earliest }: Timeline): boolean =>
      (later.timelines.find((one) => one.id === id)?.earliest?.index ?? 0) > (earliest?.index ?? Infinity);
    if (!catalog.timelines.some(hasExpired)) throw error;
    return await verifyWithAncestors(archive, later, options);
  }
}

async function verifyWithAncestors(archive: Archive, catalog: Catalog, options: VerifyOptions): Promise<VerifyResult> {
  const verified = await verifyTimeline(archive, catalog, options);
  const own = catalog.timelines.find(({ id }) => id === verified.timeline) as Timeline;
  const lineage = options.isWhole === true && options.timeline === undefined ? ancestorsOf(catalog, own) : [];
  const warnings = new Set(verified.warnings);
  const ancestors: string[] = [];
  for (const ancestor of lineage) {
    const { isVerified, warnings: found } = await verifyAncestor(archive, catalog, ancestor, options);
    for (const warning of found) warnings.add(warning);
    if (isVerified) ancestors.push(ancestor.id);
  }
  const unread = ancestorsOf(catalog, own).filter(({ id }) => !ancestors.includes(id));
  for (const error of unread.flatMap(recordedDamage)) warnings.add(notRecheckedWarning(error));
  return { ...verified, ancestors, warnings: [...warnings] };
}

async function verifyAncestor(
  archive: Archive,
  catalog: Catalog,
  timeline: Timeline,
  options: VerifyOptions,
): Promise<{ readonly isVerified: boolean; readonly warnings: readonly string[] }> {
  const { id, record, fulls, lastIndex } = timeline;
  const earlier = `the earlier timeline ${id}`;
  if (!fulls.some(isFinished)) {
    return { isVerified: false, warnings: [`${earlier} has no full backup, so it cannot be restored`] };
  }

  // After `--force-new-cluster`, a cluster continues from its disk, which may have entries that were never uploaded.
  const forced = catalog.timelines.filter(
    (one) => one.record?.parent?.timeline === id && one.record.clusterId === record?.clusterId,
  );
  const end = Math.max(0, ...forced.map((one) => parentEndRecordedByChild(timeline, one)));
  const unsent =
    end > lastIndex
      ? [`${earlier} lacks its last entries, ${lastIndex + 1} to ${end}, so their revisions cannot be restored`]
      : [];

  try {
    const rest = withoutTimelines(
      catalog,
      forced.map((one) => one.id),
    );
    const { warnings } = await verifyTimeline(archive, rest, { ...options, timeline: id });
    return { isVerified: true, warnings: [...unsent, ...warnings] };
  } catch (error) {
    if (!(error instanceof ArchiveError)) throw error;

    // A timeline from before encryption, or with a fork, is not damaged. Its restore needs other flags than that of the
    // current one.
    const isPlain = fulls.filter(isFinished).every(({ problem }) => problem?.kind === 'plain');
    if (isPlain || error.kind === 'fork') {
      return { isVerified: false, warnings: [`${earlier} was not verified: ${error.message}`] };
    }
    throw new ArchiveError(error.kind, `the current timeline is intact, but ${earlier} is not: ${error.message}`, {
      file: error.file,
    });
  }
}

async function verifyTimeline(archive: Archive, catalog: Catalog, options: VerifyOptions): Promise<TestRestoreResult> {
  // Files flagged as damaged are tried again, because somebody may have repaired them.
  const timelines = catalog.timelines.map((one) => ({ ...one, notes: { ...one.notes, bad: [] } }));
  const verified = await testRestore(archive, { ...catalog, timelines }, options).catch(async (error: unknown) => {
    if (!(error instanceof ArchiveError) || (await tryWrite(recordFailure(archive, catalog, options, error)))) {
      throw error;
    }
    throw new ArchiveError(error.kind, `${error.message}; ${NOT_RECORDED_WARNING}`, error);
  });

  const timeline = catalog.timelines.find(({ id }) => id === verified.timeline) as Timeline;
  const unread = recordedDamage(timeline).filter(({ file = '' }) => isBefore(timeline, file, verified.from));
  for (const name of timeline.notes.bad) {
    if (!unread.some(({ file }) => file === name)) await tryWrite(unflagDamagedFile(archive, name));
  }
  return { ...verified, warnings: [...verified.warnings, ...unread.map(notRecheckedWarning)] };
}

function notRecheckedWarning({ message }: ArchiveError): string {
  return `${message}; verify with --all to check that file again`;
}

function isBefore({ fulls }: Timeline, file: string, { index, timeMs }: Moment): boolean {
  const full = fulls.find(({ name }) => name === file);
  if (full === undefined) return (parseLogName(file)?.last ?? 0) <= index;
  return full.index < index || (full.index === index && (full.record?.timeMs ?? 0) < timeMs);
}

/**
 * Flags damaged files in the bucket. Verification stops at its first error, so this also reads the files that the
 * latest moment needs.
 */
async function recordFailure(
  archive: Archive,
  catalog: Catalog,
  options: VerifyOptions,
  error: ArchiveError,
): Promise<void> {
  if (error.kind !== 'damaged' && error.kind !== 'foreign') return;

  const { outvoted = [], conflicting = [] } = error instanceof StateMismatchError ? error : {};
  for (const full of catalog.timelines.flatMap(({ fulls }) => fulls)) {
    if (conflicting.includes(full.name)) await flagSuspectBackup(archive, full, 'dispute');
    if (outvoted.includes(full.name)) await flagSuspectBackup(archive, full, 'doubt');
  }

  const checkState = parseOnlyCheck(setImmediate);
  const { problem, reader } = await checkRestorable(archive, catalog, { ...options, depth: 'read', checkState });
  if (error.file === undefined && error.lastGood !== undefined) {
    // The files are intact, yet the replay gave a wrong revision. So the preceding full backup differs from the state
    // that the cluster had.
    const { index } = error.lastGood;
    const full = reader?.timeline.fulls.findLast((one) => isUsable(one) && one.index <= index);
    if (full !== undefined) await flagSuspectBackup(archive, full, 'dispute');
    if (full !== undefined && full.name === reader?.full.name) await flagDamagedFile(archive, full.name);
  }

  for (const { kind, file = '', choices } of problem === undefined ? [error] : [error, problem]) {
    const isBad = (kind === 'damaged' || kind === 'foreign') && choices.length === 0;
    if (isBad && /^\w+\/(?:full|log)\/./.test(file)) await flagDamagedFile(archive, file);
  }
}

/** Returns false if the bucket has failed. */
async function tryWrite(writing: Promise<void>): Promise<boolean> {
  try {
    await writing;
    return true;
  } catch (error) {
    if (!(error instanceof BucketError)) throw error;
    return false;
  }
}
