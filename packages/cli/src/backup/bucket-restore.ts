/**
 * `quorate backup restore`: rebuilds a point in time from the continuous backup, and writes it as the data directory of
 * a new cluster's first member.
 */

import {
  isBackupGrowing,
  memberListWithParentTimeline,
  ProgressFile,
  prepareForNewCluster,
  type RebuildResult,
  type RestoreTarget,
  readCatalog,
  rebuild,
  recordLatestRestore,
} from '@quorate/backup';
import { type RestoreOptions } from '@quorate/member';
import { checkRestore, isMemberError, restoreState } from '@quorate/member/starting';
import { memberIdText } from '@quorate/server/common';
import type { Config } from '@quorate/server/config';
import { CliFailure, type CliIo, EXIT, print, table } from '../common/io.js';
import { type ProgressLine, withProgress } from '../common/progress.js';
import { formatLocalTime } from '../common/time-option.js';
import { type BucketFlags, bucketSettings, refuseFutureTimestamps, warn, withBucket } from './bucket.js';

export interface BucketRestoreFlags extends BucketFlags {
  readonly at?: number;
  readonly revision?: number;
  readonly latest?: boolean;
  readonly dryRun?: boolean;
  readonly dataDir?: string;
  readonly name?: string;
  readonly peerAddress?: string;
  readonly timeline?: string;
  readonly writer?: readonly string[];
  readonly full?: string;
  readonly json?: boolean;
}

type Destination = RestoreOptions & { readonly name: string };

const STILL_RUNNING_WARNING =
  'the cluster that writes this backup is still running, so its latest writes are missing from the restored data: ' +
  'to move that cluster, stop it and restore again';

export async function restoreBackup(io: CliIo, flags: BucketRestoreFlags): Promise<void> {
  const target = targetOf(flags);
  const config = bucketSettings(io, flags, ['raftStoreDir', 'raftNodeId', 'raftAddress', 'raftAdvertiseAddress']);
  const destination = flags.dryRun === true ? undefined : await destinationOf(flags, config);

  const { timeline, writer: writers, full } = flags;
  const { rebuilt, report, ids, risks } = await withBucket(io, config, (archive) =>
    withProgress(io, { label: 'reading', unit: 'bytes' }, async (progress) => {
      const catalog = await readCatalog(archive);
      const read = await rebuild(archive, target, {
        catalog,
        timeline,
        writers,
        full,
        restoresUsers: true,
        progress: (done, total) => progress.set(done, total),
      });
      if (target.kind === 'time') refuseFutureTimestamps(catalog, read);

      const renewed = await prepareForNewCluster(read);
      const made = destination && (await writeDataDirectory(read, destination, progress));
      if (destination !== undefined) {
        await new ProgressFile(destination.dir, archive.bucket.url).write({
          timeline: read.replacedTimeline,
          uploadedIndex: catalog.timelines.find(({ id }) => id === read.replacedTimeline)?.lastIndex,
          generation: await archive.bucket.generation?.(),
        });
      }

      const isMove = made !== undefined && target.kind === 'latest';
      const found = isMove ? await recordLatestRestore(archive, read, made.clusterId) : [];
      if (isMove && (await isBackupGrowing(archive, read, config.backupIntervalMs))) found.push(STILL_RUNNING_WARNING);
      return { rebuilt: read, report: renewed, ids: made, risks: found };
    }),
  );

  const { moment, state, isPastEnd, warnings } = rebuilt;
  warn(io, [...warnings, ...risks]);
  if (isPastEnd) {
    warn(io, [
      `the backup ends at ${formatLocalTime(moment.timeMs)}: the cluster has been idle since then, or its last uploads failed`,
    ]);
  }

  const { advice, ...facts } = report;
  const counts = { leases: state.store.leaseCount, users: state.store.auth.users.size };
  const rows = table([
    ['time', formatLocalTime(moment.timeMs)],
    ['revision', `${report.revision}, raised to ${report.raisedRevision}`],
    ['keys', String(report.keys)],
    ['leases', String(counts.leases)],
    ['users', String(counts.users)],
    ['timeline', report.timeline],
  ]);

  const location = destination && ids && { dataDir: destination.dir, name: destination.name, ...ids };
  const head =
    location === undefined
      ? 'dry run: this moment can be restored, and nothing was written'
      : `restored into ${location.dataDir}: member ${location.name} of the new cluster ${memberIdText(location.clusterId)}`;
  print(io, flags, { ...facts, ...counts, ...location }, `${head}\n${rows}`);
  warn(io, [advice]);
}

function targetOf({ at, revision, latest }: BucketRestoreFlags): RestoreTarget {
  if (at !== undefined) return { kind: 'time', timeMs: at };
  if (revision !== undefined) return { kind: 'revision', revision };
  if (latest === true) return { kind: 'latest' };
  throw new CliFailure(
    EXIT.usage,
    'no restore point specified: pass --at, --revision or --latest (`quorate backup list` shows the available range)',
  );
}

/** Checks the destination at once, because the download may take minutes. */
async function destinationOf(flags: BucketRestoreFlags, config: Partial<Config>): Promise<Destination> {
  const { dataDir: dir = config.raftStoreDir, name = config.raftNodeId ?? 'default' } = flags;
  if (dir === undefined) {
    throw new CliFailure(EXIT.usage, 'no data directory specified: pass --data-dir or set QUORATE_DATA_DIR');
  }
  // A server publishes its address at its start, so an address without a host can be left out.
  const { peerAddress = (config.raftAdvertiseAddress ?? config.raftAddress ?? '').replace(/^:.*/, '') } = flags;
  const destination = { dir, name, members: [{ name, peerAddress }], source: [] };
  await withCliErrors(() => checkRestore(destination));
  return destination;
}

async function writeDataDirectory(
  rebuilt: RebuildResult,
  destination: Destination,
  progress: ProgressLine,
): Promise<{ readonly clusterId: number; readonly memberId: number }> {
  const { position, store } = rebuilt.state;
  const memberList = memberListWithParentTimeline(rebuilt);
  const ids = { clusterId: rebuilt.clusterId, memberId: 1 };
  progress.begin({ label: 'writing', unit: 'bytes', total: store.streamBytes });
  return await withCliErrors(() =>
    restoreState(destination, ids, { position, memberList, store }, (bytes) => progress.add(bytes)),
  );
}

async function withCliErrors<T>(work: () => T | Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (cause) {
    if (!isMemberError(cause)) throw cause;
    throw new CliFailure(cause.code === 'invalid-argument' ? EXIT.usage : EXIT.failed, cause.message, { cause });
  }
}
