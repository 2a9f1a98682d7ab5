/**
 * Reads a past state from the continuous backup, for an undo that goes further back than the history. The state is
 * rebuilt in memory.
 */
import { setImmediate } from 'node:timers/promises';
import { type Archive, type Catalog, containsUpload, type RestoreTarget, readCatalog, rebuild } from '@quorate/backup';
import type { MemberStatus } from '@quorate/member';
import { memberIdText } from '@quorate/server/common';
import { rangeOf, type StateMachine } from '@quorate/state-machine';
import { keyRangeOf, prefixInterval } from '@quorate/state-machine/keyspace/key-ranges';
import { type BucketFlags, bucketSettings, refuseFutureTimestamps, warn, withBucket } from '../backup/bucket.js';
import { CliFailure, EXIT } from '../common/io.js';
import type { ProgressLine } from '../common/progress.js';
import { formatLocalTime } from '../common/time-option.js';
import type { CommandContext } from '../connection/client-command.js';
import { request } from '../connection/http.js';
import type { OrderedKeys } from './plan.js';

/** Number of keys to read before yielding to the event loop, which keeps the connection to the cluster alive. */
const PAGE_KEYS = 1000;

export interface BackupRequest {
  readonly flags: BucketFlags;
  readonly target: Exclude<RestoreTarget, { kind: 'latest' }>;
  readonly prefix: Buffer;
  /** Why the cluster's own history cannot provide the state. */
  readonly historyProblem: string;
}

export interface PastState {
  /** Wall-clock time of the state's last write. */
  readonly timeMs: number;
  readonly revision: number;
  readonly keys: OrderedKeys;
  readonly isEarlierTimeline: boolean;
  /** True if a warning has said that the state may not be this cluster's. */
  readonly isSuspect: boolean;
}

export async function readBackup(
  context: CommandContext,
  { flags, target, prefix, historyProblem }: BackupRequest,
  progress: ProgressLine,
): Promise<PastState> {
  const { io } = context;
  const live = await statusOf(context);
  const timeline = live?.backup?.timeline;
  if (live === undefined || timeline === undefined) {
    throw new CliFailure(
      EXIT.failed,
      `${historyProblem}, and this member has no continuous backup; --from reads a backup file`,
    );
  }

  const config = bucketSettings(io, flags);
  if (config.backupUrl === undefined) {
    throw new CliFailure(
      EXIT.failed,
      `${historyProblem}; to read the backup, pass a member's --env-file, or set QUORATE_BACKUP_URL`,
    );
  }

  io.err(`${historyProblem}; reading the backup\n`);
  progress.begin({ label: 'reading the backup', unit: 'bytes' });
  const {
    state,
    moment,
    isPastEnd,
    isSuspect,
    warnings,
    timeline: read,
  } = await withBucket(io, config, async (archive) => {
    const catalog = await readCatalog(archive);
    // The timeline is a random id in the cluster's own state. Its ancestors hold the time before a restore.
    if (!catalog.timelines.some(({ id, record }) => id === timeline && record?.clusterId === live.clusterId)) {
      const cluster = `cluster ${memberIdText(live.clusterId)} uses timeline ${timeline}`;
      throw new CliFailure(
        EXIT.failed,
        `${config.backupUrl} is not the backup of this cluster: ${cluster}, but the backup does not contain that timeline`,
      );
    }
    await requireOwnBackup(context, archive, catalog, config.backupUrl ?? '', live);

    const options = { catalog, timeline, progress: (done: number, total: number) => progress.set(done, total) };
    const rebuilt = await rebuild(archive, target, { ...options, uploaded: live.backup });
    if (target.kind === 'time') refuseFutureTimestamps(catalog, rebuilt);
    return rebuilt;
  });

  const isUncompared = (live.backup?.uploadedIndex ?? 0) === 0;
  warn(io, isUncompared ? [UNVERIFIED_BACKUP_WARNING, ...warnings] : warnings);
  if (isPastEnd) {
    // The backup may lack writes from before that time, which the undo would then revert too.
    const end = `${formatLocalTime(moment.timeMs)}, revision ${moment.revision}`;
    // Suggest --revision only within the current timeline: the cluster may have reused an earlier timeline's revision
    // numbers.
    const advice =
      read === timeline
        ? 'to revert to the end of the backup, pass that revision to --revision'
        : 'use an earlier --at, or restore the latest backup into a new directory and pass that to --from';
    throw new CliFailure(EXIT.failed, `the requested time is after the end of the backup (${end}); ${advice}`);
  }

  if (target.kind === 'time') io.err(`at ${formatLocalTime(target.timeMs)}: revision ${moment.revision}\n`);
  return {
    timeMs: moment.timeMs,
    revision: moment.revision,
    keys: keysOf(state.store, prefix),
    isEarlierTimeline: read !== timeline,
    isSuspect: isSuspect || isUncompared,
  };
}

export const UNVERIFIED_BACKUP_WARNING =
  "the leader has not yet compared the backup with its own log: if the cluster's disks were copied or rolled back, this state may come from the other copy";

/**
 * Refuses the backup of a cluster that runs on a copy of this one's disks, and so has the same ids. The URL proves
 * nothing, because one location may have two URLs, and one URL two endpoints. So the backup must have the cluster's
 * last file, and end where the cluster's own does. `before` is the status from before the catalog was read.
 */
async function requireOwnBackup(
  context: CommandContext,
  archive: Archive,
  { timelines }: Catalog,
  url: string,
  before: MemberStatus,
): Promise<void> {
  const { url: own = '', timeline = '', writer, uploadedIndex = 0 } = before.backup ?? {};
  const { lastIndex = 0 } = timelines.find(({ id }) => id === timeline) ?? {};
  const hasLastFile =
    writer === undefined || (await containsUpload(archive, { timeline, index: uploadedIndex, writer }));
  const isInStep = lastIndex >= uploadedIndex && lastIndex <= ((await statusOf(context))?.appliedIndex ?? 0);

  // The status has no URL for a user without the permission `monitor`.
  const writes =
    own.includes('://') && own.replace(/\/+$/, '') !== url.replace(/\/+$/, '')
      ? `the cluster writes to ${own}`
      : undefined;
  if (!hasLastFile || !isInStep) {
    const problem =
      `${url} is not this cluster's current backup: it ends at entry ${lastIndex} and does not match the cluster's ` +
      `uploads up to entry ${uploadedIndex}. If this member is lagging, connect to the leader. If the backup is ` +
      'outdated or incomplete, restore it into a new directory and pass that to --from';
    throw new CliFailure(EXIT.failed, writes === undefined ? problem : `${problem}; ${writes}`);
  }
  if (writes !== undefined) warn(context.io, [`${writes}, so make sure that ${url} is the same location`]);
}

/** Fetches the member's status. Returns undefined for a server that is not Quorate. */
export async function statusOf(context: CommandContext): Promise<MemberStatus | undefined> {
  const { status, body } = await request(context, { method: 'GET', path: '/cluster/status' });
  return status === 200 ? (JSON.parse(body) as MemberStatus) : undefined;
}

/** Yields the keys under a prefix. Revision 0 is the latest. */
export async function* keysOf(store: StateMachine, prefix: Buffer, revision = 0): OrderedKeys {
  const { key, rangeEnd } = keyRangeOf(prefixInterval(prefix.toString('latin1')));
  const walk = store.walkRange(rangeOf(key || '\0', rangeEnd, { revision }));
  if ('kind' in walk) throw new Error(`the backup's keys cannot be read: ${walk.code}`);
  // Nothing writes to this store, so the walk stays valid.
  for (let count = 1; !walk.isDone; count++) {
    if (count % PAGE_KEYS === 0) await setImmediate();
    if (!walk.step()) continue;
    const found = walk.keyValue();
    yield { ...found, key: Buffer.from(found.key, 'latin1'), value: Buffer.from(found.value) };
  }
}
