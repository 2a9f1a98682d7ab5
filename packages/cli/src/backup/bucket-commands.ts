/** `quorate backup list`, `verify` and `prune`. */
import { setImmediate } from 'node:timers/promises';
import {
  type Archive,
  ArchiveError,
  type Catalog,
  checkRestorable,
  currentTimeline,
  deleteTimeline,
  describeRevision,
  type Moment,
  parseOnlyCheck,
  planPrune,
  readCatalog,
  recordedDamage,
  type Timeline,
  verify,
  withoutTimelines,
} from '@quorate/backup';
import { memberIdText } from '@quorate/server/common';
import { CliFailure, type CliIo, EXIT, print, table } from '../common/io.js';
import { formatAmount, withProgress } from '../common/progress.js';
import { formatLocalTime } from '../common/time-option.js';
import { type BucketFlags, bucketSettings, isRetentionKnown, warn, withBucket } from './bucket.js';

interface Flags extends BucketFlags {
  readonly json?: boolean;
}

export interface ListFlags extends Flags {
  readonly fulls?: boolean;
}

export interface VerifyFlags extends Flags {
  readonly all?: boolean;
  readonly timeline?: string;
}

export interface PruneFlags extends Flags {
  readonly timeline?: string;
  readonly yes?: boolean;
  readonly dryRun?: boolean;
}

/**
 * Lists the timelines. Then fails if the listing shows that the latest state cannot be restored, or only if the
 * operator picks a timeline or writer.
 */
export async function list(io: CliIo, flags: ListFlags): Promise<void> {
  await withBucket(io, bucketSettings(io, flags), async (archive) => {
    const catalog = await withProgress(io, { label: 'listing' }, () => readCatalog(archive));
    const current = currentTimeline(catalog);
    const timelines = catalog.timelines.map((timeline) => summarizeTimeline(timeline, timeline === current));
    const text = timelines.map((timeline) => timelineText(timeline, flags.fulls === true)).join('\n');
    print(io, flags, { url: catalog.url, timelines }, text);
    const { problem, reader: reading } = await checkRestorable(archive, catalog, { depth: 'listed' });
    warn(io, reading?.caveats ?? []);
    if (problem !== undefined) throw problem;
  });
}

interface TimelineSummary extends Pick<Timeline, 'id' | 'earliest' | 'latest' | 'bytes' | 'gaps' | 'forks'> {
  readonly isCurrent: boolean;
  readonly clusterId: number | undefined;
  readonly parent: string | undefined;
  readonly verifiedMs: number | undefined;
  readonly fulls: readonly (Moment & { readonly name: string; readonly bytes: number })[];
  readonly problems: readonly string[];
}

function summarizeTimeline(timeline: Timeline, isCurrent: boolean): TimelineSummary {
  const { id, record, earliest, latest, bytes, gaps, forks } = timeline;
  const fulls = timeline.fulls.flatMap(({ name, record: full, bytes: fullBytes }) =>
    full === undefined
      ? []
      : [{ name, index: full.index, revision: full.revision, timeMs: full.timeMs, bytes: fullBytes }],
  );
  const problems = [...timeline.problems, ...recordedDamage(timeline)].map(({ message }) => message);
  const about = {
    clusterId: record?.clusterId,
    parent: record?.parent?.timeline,
    verifiedMs: timeline.verification?.timeMs,
  };
  return { id, isCurrent, ...about, earliest, latest, bytes, fulls, gaps, forks, problems };
}

function timelineText(timeline: TimelineSummary, withFullBackups: boolean): string {
  const { id, isCurrent, clusterId, parent, verifiedMs, fulls } = timeline;
  const gapText = ({ first, last }: TimelineSummary['gaps'][number]): string => {
    const next = fulls.find(({ index }) => index >= last);
    return `entries ${first} to ${last} are missing${next === undefined ? '' : `; restorable again from ${momentText(next)}`}`;
  };

  return table([
    ['timeline', isCurrent ? `${id} (current)` : id],
    ...(parent === undefined ? [] : [['parent', parent]]),
    ['cluster', clusterId === undefined ? 'unknown' : memberIdText(clusterId)],
    ['earliest', momentText(timeline.earliest)],
    ['latest', momentText(timeline.latest)],
    ['index', String(timeline.latest?.index ?? 'none')],
    ['size', formatAmount(timeline.bytes, 'bytes')],
    // Scripts find the names for `restore --full` by a row's first word.
    ['fulls', String(fulls.length)],
    ['verified', verifiedMs === undefined ? 'never' : formatLocalTime(verifiedMs, 'seconds')],
    ...(withFullBackups
      ? fulls.map((full) => ['full', `${full.name}: ${momentText(full)}, ${formatAmount(full.bytes, 'bytes')}`])
      : []),
    ...timeline.gaps.map((gap) => ['gap', gapText(gap)]),
    ...timeline.forks.map(({ index, writers }) => [
      'fork',
      `writers ${writers.join(' and ')} differ from entry ${index} on`,
    ]),
    ...timeline.problems.map((problem) => ['problem', problem]),
  ]);
}

function momentText(moment: Moment | undefined): string {
  return moment === undefined ? 'none' : `${formatLocalTime(moment.timeMs)}, ${describeRevision(moment)}`;
}

export async function verifyBackup(io: CliIo, flags: VerifyFlags): Promise<void> {
  const { timeline, all: isWhole = false } = flags;
  const { warnings, ...verified } = await withBucket(io, bucketSettings(io, flags), (archive) =>
    withProgress(io, { label: 'verifying', unit: 'bytes' }, (progress) =>
      verify(archive, { timeline, isWhole, progress: (done, total) => progress.set(done, total) }),
    ),
  );
  warn(io, warnings);

  const rows = table([
    ['from', momentText(verified.from)],
    ['to', momentText(verified.to)],
    [
      'full backups',
      verified.fulls === 1 ? '1, so no replay could be compared with another' : `${verified.fulls} with the right hash`,
    ],
    ['keys', String(verified.keys)],
    ...verified.ancestors.map((id) => ['ancestor', `timeline ${id} is sound too`]),
  ]);
  print(io, flags, verified, `verified timeline ${verified.timeline}\n${rows}`);
}

export async function prune(io: CliIo, flags: PruneFlags): Promise<void> {
  const { dryRun = false } = flags;
  const config = bucketSettings(io, flags);
  await withBucket(io, config, async (archive) => {
    const catalog = await withProgress(io, { label: 'listing' }, () => readCatalog(archive));

    const isNoted = catalog.timelines.some(({ notes }) => notes.ends.length > 0);
    const keepMs = config.backupKeepMs ?? Number.POSITIVE_INFINITY;
    const ids =
      flags.timeline === undefined ? await findExpiredTimelines(io, archive, catalog, keepMs) : [flags.timeline];
    if (flags.timeline === undefined && ids.length > 0 && !isNoted && !isRetentionKnown(io, flags)) {
      throw new CliFailure(
        EXIT.usage,
        "the bucket does not record the backup retention period: set QUORATE_BACKUP_KEEP, or pass a member's --env-file",
      );
    }

    const timelines = ids.map((id) => requireTimeline(catalog, id));
    if (flags.timeline !== undefined) {
      refuseIfMiddleTimeline(catalog, requireTimeline(catalog, flags.timeline));
      warn(io, (await checkRestorable(archive, catalog, { depth: 'listed' })).reader?.caveats ?? []);
      warn(io, await deletionWarnings(archive, catalog, requireTimeline(catalog, flags.timeline)));
    }

    for (const { id, earliest, latest, bytes } of timelines) {
      const about = `timeline ${id} (${formatAmount(bytes, 'bytes')}; latest: ${momentText(latest)})`;
      if (flags.timeline !== undefined && flags.yes !== true && !dryRun) {
        throw new CliFailure(
          EXIT.usage,
          `this would permanently delete ${about}, including all restore points since ` +
            `${momentText(earliest)}. To proceed, stop any cluster that writes to this timeline, and add --yes`,
        );
      }

      if (!dryRun) await withProgress(io, { label: `deleting ${id}` }, () => deleteTimeline(archive, id));
      if (flags.json !== true) io.out(`${dryRun ? 'would delete' : 'deleted'} ${about}\n`);
    }

    const result = { dryRun, timelines: timelines.map(({ id, bytes }) => ({ id, bytes })) };
    print(io, flags, result, ids.length === 0 ? 'no timeline is old enough to be deleted\n' : '');
  });
}

async function findExpiredTimelines(io: CliIo, archive: Archive, catalog: Catalog, keepMs: number): Promise<string[]> {
  try {
    const window = { nowMs: Date.now(), keepMs };
    return await withProgress(io, { label: 'reading what remains' }, () =>
      planPrune(archive, catalog, window, parseOnlyCheck(setImmediate)),
    );
  } catch (cause) {
    if (!(cause instanceof ArchiveError)) throw cause;
    const advice = ['ambiguous', 'wrong-key'].includes(cause.kind)
      ? '. Note that for prune, --timeline selects the timeline to delete'
      : '';
    const message = `nothing was deleted, because the backup may not be restorable: ${cause.message}${advice}`;
    throw new CliFailure(EXIT.failed, message, { cause });
  }
}

/**
 * Describes what a restore would lose without this timeline. These are only warnings, because the operator chose the
 * timeline.
 */
async function deletionWarnings(archive: Archive, catalog: Catalog, { id, latest }: Timeline): Promise<string[]> {
  const { problem, reader: reading } = await checkRestorable(archive, withoutTimelines(catalog, [id]), {
    depth: 'read',
    checkState: parseOnlyCheck(setImmediate),
  });
  if (problem !== undefined) return [`without timeline ${id}, a restore would fail: ${problem.message}`];
  const isOlder = reading !== undefined && reading.reached.timeMs < (latest?.timeMs ?? 0);
  return isOlder
    ? [`without timeline ${id}, a restore would produce an older state: ${momentText(reading.reached)}`]
    : [];
}

/**
 * Refuses to delete a timeline that links a parent to a child. The two would look unrelated, so a member with an empty
 * data directory could not choose which to restore, and no restored cluster would upload.
 */
function refuseIfMiddleTimeline({ timelines }: Catalog, { id, record, children }: Timeline): void {
  const parent = timelines.find((one) => one.id === record?.parent?.timeline);
  if (parent === undefined || children.length === 0) return;
  throw new CliFailure(
    EXIT.failed,
    `cannot delete timeline ${id}: without it, its parent ${parent.id} and its child ${children.join(' and ')} ` +
      'would look like two unrelated clusters. Delete the parent or the child first',
  );
}

function requireTimeline({ url, timelines }: Catalog, id: string): Timeline {
  const timeline = timelines.find((one) => one.id === id);
  if (timeline !== undefined) return timeline;
  const ids = timelines.map((one) => one.id).join(', ') || 'none';
  throw new CliFailure(EXIT.notFound, `${url} has no timeline ${id}; its timelines are: ${ids}`);
}
