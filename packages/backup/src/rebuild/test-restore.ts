/**
 * Tests the restore of one timeline without writing a data directory.
 *
 * Members with equal states have equal bytes, and each full backup records the hash of those bytes. A replay from one
 * full backup must therefore arrive at the hash of the next. That proves the log in between, and the program that
 * replays it. If the hashes differ, either full backup may be the wrong one (diagnose-mismatch.ts).
 */
import { createHash } from 'node:crypto';
import { setImmediate } from 'node:timers/promises';
import type { CheckRecord, ReplicatedState } from '@quorate/replica';
import { ArchiveError, BucketError } from '../common/errors.js';
import type { Moment } from '../common/moment.js';
import type { Archive } from '../format/archive.js';
import type { Catalog, Timeline } from '../read/catalog.js';
import { isFinished } from '../read/full-backups.js';
import { checkRestorable } from '../read/restorable.js';
import { RestoreReader } from '../read/restore-reader.js';
import { diagnoseMismatch, type NamedManifest } from './diagnose-mismatch.js';
import { readFullBackup } from './read-full-backup.js';
import { type RebuildOptions, type RebuildResult, rebuild } from './rebuild.js';

const CHUNK_BYTES = 1024 * 1024;

export interface VerifyOptions extends Pick<RebuildOptions, 'timeline' | 'progress' | 'signal'> {
  /**
   * True to start at the oldest full backup, and to verify the ancestor timelines too unless `timeline` is given. By
   * default the replay starts at the second newest full backup.
   */
  readonly isWhole?: boolean;
}

export interface TestRestoreResult {
  readonly timeline: string;
  readonly from: Moment;
  readonly to: Moment;
  /** Number of full backups whose states agree. 1 means that no comparison was possible. */
  readonly fulls: number;
  readonly keys: number;
  /** False if the result could not be written to the bucket. */
  readonly isRecorded: boolean;
  readonly warnings: readonly string[];
}

/** Consecutive full backups with no gap in the log between them. */
interface GaplessRange {
  readonly fulls: readonly NamedManifest[];
  /** The last log index before the gap that follows these backups. Undefined if no gap follows. */
  readonly lastIndex?: number;
}

export async function testRestore(
  archive: Archive,
  catalog: Catalog,
  options: VerifyOptions,
): Promise<TestRestoreResult> {
  const listed = await checkRestorable(archive, catalog, { ...options, depth: 'listed' });
  if (listed.reader === undefined || listed.problem !== undefined) throw listed.problem;
  const { timeline, full } = listed.reader;

  // The full backups from before encryption was turned on stay until retention deletes them, and no restore with a key
  // uses them.
  const firstUsable = timeline.fulls.find(({ record }) => record !== undefined)?.index ?? 0;
  const plain = timeline.fulls.filter(({ index, problem }) => problem?.kind === 'plain' && index <= firstUsable);
  const problem = timeline.problems.find((one) => !plain.some((full) => full.problem === one));
  if (problem !== undefined) throw problem;

  const usable = timeline.fulls.flatMap(({ name, record }) => (record === undefined ? [] : [{ ...record, name }]));
  const isWhole = options.isWhole === true;
  const warnings = isWhole ? orphanedLogWarnings(timeline) : [];
  // A restore skips suspect full backups, so it may start before the last two.
  const start = Math.min(
    usable.length - 2,
    usable.findIndex(({ name }) => name === full.name),
  );
  const all = await splitAtGaps(archive, timeline, usable.slice(isWhole ? 0 : Math.max(0, start)), warnings);
  const ranges = isWhole ? all : all.slice(-1);

  let rebuilt: RebuildResult | undefined;
  for (const range of ranges) rebuilt = await replay(archive, catalog, range, { ...options, timeline: timeline.id });
  const { moment: to, state, warnings: found } = rebuilt as RebuildResult;
  const isRecorded = await recordSuccess(archive, timeline.id, to, warnings);

  // A full backup that gaps in the log separate from all others was not compared, and is not counted.
  const compared = ranges.flatMap(({ fulls }) => (fulls.length > 1 ? fulls : []));
  const { index, revision, timeMs } = (ranges[0] as GaplessRange).fulls[0] as NamedManifest;
  const [from, keys] = [{ index, revision, timeMs }, state.store.keyCount];
  return {
    timeline: timeline.id,
    from,
    to,
    fulls: Math.max(1, compared.length),
    keys,
    isRecorded,
    warnings: [...warnings, ...found],
  };
}

/**
 * Replays the log from the first full backup, and compares the state with each later one. Returns undefined if the log
 * ends at a known gap.
 */
async function replay(
  archive: Archive,
  catalog: Catalog,
  { fulls, lastIndex }: GaplessRange,
  options: VerifyOptions & { readonly timeline: string },
): Promise<RebuildResult | undefined> {
  const { timeline, signal } = options;
  const [first, ...later] = fulls as [NamedManifest, ...NamedManifest[]];

  const checks: CheckRecord[] = [];
  let unmatched: NamedManifest | undefined;
  const visit = async (state: ReplicatedState): Promise<void> => {
    const hash = await hashOf(state);
    unmatched ??= fulls.find(({ index, stateHash }) => index === state.appliedIndex && stateHash !== hash);
  };

  const open = (full: string): Promise<RestoreReader> =>
    RestoreReader.open(archive, catalog, { kind: 'latest' }, { timeline, full, signal });
  const memberOf = async ({ name }: NamedManifest): Promise<number> =>
    (await readFullBackup(await open(name), () => {}, setImmediate)).ids.memberId;
  const requireAgreement = async (): Promise<void> => {
    const fault = await diagnoseMismatch({ fulls, unmatched, checks, memberOf });
    if (fault !== undefined) throw fault;
  };

  const stops = { indexes: new Set(fulls.map(({ index }) => index)), visit };
  const start = { ...options, catalog, full: first.name, stops, checked: (one: CheckRecord) => void checks.push(one) };
  // The replay goes on after a difference, because the consistency check that explains it may come later. A wrong state
  // may also make the replay fail.
  const rebuilt = await rebuild(archive, { kind: 'latest' }, start).catch(async (error: unknown) => {
    if (!(error instanceof ArchiveError)) throw error;
    await requireAgreement();
    if (lastIndex === undefined || error.kind !== 'missing' || error.lastGood?.index !== lastIndex) throw error;
    return undefined;
  });
  await requireAgreement();

  // A real restore starts at the newest full backup, so the files of the later full backups must be intact too.
  for (const { name } of later) {
    const reader = await open(name);
    await readFullBackup(
      reader,
      () => {},
      async () => options.progress?.(reader.bytesRead, reader.bytes, timeline),
    );
  }
  return rebuilt;
}

/**
 * Warns of log files that end before the oldest full backup. Retention leaves none, so an older full backup is lost or
 * was never finished.
 */
function orphanedLogWarnings({ fulls, runs }: Timeline): string[] {
  const index = fulls.find(isFinished)?.index ?? 0;
  // A log file that spans the oldest full backup is normal, unless remains of an older full backup exist too.
  const hasRest = (fulls[0]?.index ?? index) < index;
  const file = runs.find(({ firstFile }) => (hasRest ? firstFile.first : firstFile.last) < index)?.firstFile;
  if (file === undefined) return [];
  return [noFullBackupWarning(file.first, index - 1)];
}

function noFullBackupWarning(first: number, last: number): string {
  return `entries ${first} to ${last} are not reachable from any intact full backup, so their revisions cannot be restored`;
}

/**
 * Splits the full backups at each gap that the cluster itself has left, after an outage of the bucket. A file after
 * such a gap links to no previous file. Any other gap is a lost file, which the replay reports. A gap before the first
 * full backup only gets the warning.
 */
async function splitAtGaps(
  archive: Archive,
  { gaps, runs, fulls: stored }: Timeline,
  all: readonly NamedManifest[],
  warnings: string[],
): Promise<readonly GaplessRange[]> {
  const ranges: GaplessRange[] = [];
  let fulls = all;
  for (const { first, last } of gaps) {
    const next = fulls.findIndex(({ index }) => index >= last);
    if (next < 0) continue;
    const run = next === 0 ? undefined : runs.find((one) => one.first === last + 1);
    if (run !== undefined && (await archive.readLog(run.firstFile)).previous !== undefined) continue;

    if (next > 0) ranges.push({ fulls: fulls.slice(0, next), lastIndex: first - 1 });
    fulls = fulls.slice(next);
    warnings.push(`entries ${first} to ${last} are not in the bucket, so their revisions cannot be restored`);
    const resumed = stored.find((full) => isFinished(full) && full.index >= last)?.index ?? last;
    if (resumed > last + 1) warnings.push(noFullBackupWarning(last + 1, resumed - 1));
  }
  return [...ranges, { fulls }];
}

async function hashOf(state: ReplicatedState): Promise<string> {
  const hash = createHash('sha256');
  const frozen = state.freeze();
  const chunks = frozen.chunks();
  const buffer = new Uint8Array(CHUNK_BYTES);
  for (let chunk = chunks.next(CHUNK_BYTES, buffer); chunk !== undefined; chunk = chunks.next(CHUNK_BYTES, buffer)) {
    hash.update(chunk);
    await setImmediate();
  }
  frozen.release();
  return hash.digest('hex');
}

/**
 * Records the success in the bucket. A failure is only a warning, because verification must work with read-only
 * credentials.
 */
async function recordSuccess(
  archive: Archive,
  timeline: string,
  reached: Moment,
  warnings: string[],
): Promise<boolean> {
  try {
    await archive.writeVerification(timeline, { ...reached, timeMs: Date.now() });
    return true;
  } catch (error) {
    if (!(error instanceof BucketError)) throw error;
    warnings.push(
      `failed to record the verification in the bucket, so the members' metrics will not show it: ${error.message}`,
    );
    return false;
  }
}
