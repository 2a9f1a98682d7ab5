/** Announces a starting member in its bucket, and refuses it if the backup has become another store's. */
import {
  type Archive,
  BackupClaim,
  BackupOwner,
  isOutdated,
  type LogEnd,
  OWNER_TIMES,
  type OwnerIo,
  timelineIdsFromRecords,
  within,
  withQuietRetries,
} from '@quorate/backup';
import { nodeLoop, systemClock, systemWallClock } from '@quorate/io/node';
import { type BootResult, type Failure, failure, StartRefused } from '@quorate/replica';

export function systemOwnerIo(archive: Archive): OwnerIo {
  return { archive, clock: systemClock, wallClock: systemWallClock, loop: nodeLoop };
}

export function outdatedFailure(url: string): Failure {
  return failure(
    'data-folder',
    'rejected',
    `this data directory is outdated: its backup at ${url} has later writes, or was restored into another store. ` +
      'To go on from the backup, move the directory aside, and start with QUORATE_RESTORE=required ' +
      "(in open(), restore: 'required'). To keep this directory's data instead, give it a new backup URL",
  );
}

export interface OwnOptions {
  readonly url: string;
  /** See BackupOwner. */
  readonly usesBackup: () => boolean;
  readonly signal: AbortSignal | undefined;
}

/** A bucket that does not respond in time refuses nobody. */
export async function ownBackup(archive: Archive, booted: BootResult, options: OwnOptions): Promise<BackupOwner> {
  const { url, usesBackup } = options;
  const io = withQuietRetries(systemOwnerIo(archive));
  const end = loneLogEnd(booted);
  const check = (signal: AbortSignal): Promise<boolean> =>
    end === undefined ? Promise.resolve(false) : isOutdated(io.archive, end, signal);
  if (await hasRival(io, booted, options.signal)) {
    throw new StartRefused(
      `another store still uses the backup at ${url}: stop it, and start this member again. ` +
        "For a copy for staging, set QUORATE_BACKUP_URL=none (in open(), backup: 'none')",
    );
  }

  const owner = new BackupOwner(io, booted.identity, usesBackup);
  const { startTimeoutMs } = OWNER_TIMES;
  const [isBehind] = await Promise.all([
    within(io, startTimeoutMs, check).catch(() => false),
    owner.look(startTimeoutMs),
  ]);
  if (!isBehind && !owner.isReplaced) return owner;
  await owner.stop();
  throw new StartRefused(outdatedFailure(url));
}

/** Returns undefined unless the member is the only one. In a larger cluster, the others bring it up to date. */
function loneLogEnd({ identity: { clusterId, memberId }, recovered }: BootResult): LogEnd | undefined {
  const { memberList, appliedIndex } = recovered.state;
  const { entries } = recovered.initial;
  const timeline = memberList.timeline?.id;
  const index = entries.at(-1)?.index ?? appliedIndex;
  const unapplied = Array.from({ length: index - appliedIndex }, (_, back) => entries.at(-1 - back));
  const isAlone =
    memberList.list().every(({ id }) => id === memberId) && unapplied.every((entry) => entry?.type === 'normal');
  return isAlone && timeline !== undefined ? { clusterId, timeline, index } : undefined;
}

/**
 * A directory that a command has restored is about to begin a timeline, which would become the current one. So it asks
 * whether another cluster runs. It marks none as replaced, because it may be a copy for staging.
 */
async function hasRival(
  io: OwnerIo,
  { identity, recovered, isRestored }: BootResult,
  stop?: AbortSignal,
): Promise<boolean> {
  const { memberList } = recovered.state;
  if (isRestored || memberList.timeline !== undefined || memberList.branchAt(0) === undefined) return false;
  const { silenceMs, startTimeoutMs } = OWNER_TIMES;
  // Most of the time limit is for a crashed member's silence, which a bucket that hangs must not use up.
  const isReachable = (signal: AbortSignal): Promise<unknown> => timelineIdsFromRecords(io.archive, signal);
  const ask = async (signal: AbortSignal): Promise<boolean> => {
    await within(io, startTimeoutMs, isReachable, signal);
    return (await BackupClaim.ask(io, { ownClusterId: identity.clusterId, signal })) === undefined;
  };
  return await within(io, silenceMs + startTimeoutMs, ask, stop).catch(() => {
    stop?.throwIfAborted();
    return false;
  });
}
