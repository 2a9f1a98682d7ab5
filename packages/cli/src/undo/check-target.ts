/**
 * Checks against the backup that an undo's target time or revision is unambiguous. The cluster cannot: a member forgets
 * a wrong clock when it loads a snapshot, and a cluster that was rolled back does not know which writes it has lost.
 */
import { warn } from '../backup/bucket.js';
import { CliFailure, EXIT } from '../common/io.js';
import { formatLocalTime } from '../common/time-option.js';
import type { CommandContext } from '../connection/client-command.js';
import { BeforeHistoryFailure, resolveRevision, WrongClockFailure } from '../keys/past.js';
import type { HistoryAnomalies } from './anomalies.js';

/**
 * How long undo warns after --force-new-cluster or a rollback, because the user may still mean a revision from before
 * it.
 */
const WARNING_PERIOD_MS = 7 * 86_400_000;
const UNVERIFIABLE_BACKUP_WARNING =
  'a later leader could not compare the backup with its own log: ' +
  "if the cluster's disks were copied or rolled back, this state may come from the other copy";

function isRecent(timeMs: number): boolean {
  return Date.now() - timeMs < WARNING_PERIOD_MS;
}

/**
 * Throws if the changes after `revision`, the history's revision at `timeMs`, may be older than that time, or if the
 * history lacks some. Returns true, after a warning, if clients may have seen another state at that time.
 */
export async function checkTime(
  context: CommandContext,
  anomalies: HistoryAnomalies,
  timeMs: number,
  revision: number,
): Promise<boolean> {
  const quiet = { ...context, io: { ...context.io, err: () => {} } };
  // Ignore a refusal of these other times: the member then knows of that clock fault itself, and has still accepted
  // `timeMs`.
  const revisionAt = (at: number): Promise<number | undefined> =>
    resolveRevision(quiet, { at }).catch((error: unknown) => {
      if (error instanceof WrongClockFailure || error instanceof BeforeHistoryFailure) return undefined;
      throw error;
    });

  const { clockFaults: clocks = [], losses = [], unverifiedUntil } = anomalies;
  const caveat =
    anomalies.caveat ?? (timeMs < (unverifiedUntil?.timeMs ?? 0) ? UNVERIFIABLE_BACKUP_WARNING : undefined);

  const lossMs = losses[0]?.timeMs ?? 0;
  if (timeMs < lossMs) {
    throw new BeforeHistoryFailure(
      EXIT.failed,
      `the history is missing writes from before ${formatLocalTime(lossMs)}, when the cluster was forcibly recreated or rolled back`,
    );
  }

  for (const { fromMs, untilMs } of clocks) {
    if (timeMs > untilMs) continue;
    // A time before the clock fault is unreliable too, unless a correctly timestamped change lies between the two.
    if (timeMs <= fromMs && (await revisionAt(fromMs + 1000)) !== revision) continue;
    const note = `it showed ${formatLocalTime(fromMs)} after earlier changes had been timestamped ${formatLocalTime(untilMs)}`;
    throw new CliFailure(
      EXIT.failed,
      `cannot map the requested time to a revision, because a member's clock is or was wrong: ${note}; use --revision`,
    );
  }

  if (caveat !== undefined) warn(context.io, [caveat]);
  const hasCompetitor = await checkCompetingTimelines(
    context,
    anomalies,
    timeMs,
    async (sinceMs) => (await revisionAt(sinceMs)) === revision,
  );
  return caveat !== undefined || hasCompetitor;
}

/**
 * Warns, and returns true, if another cluster was running at `timeMs`. That cluster may have kept serving after its
 * last write, for as long as this one received no writes.
 */
export async function checkCompetingTimelines(
  { io }: CommandContext,
  { competingTimelines = [] }: HistoryAnomalies,
  timeMs: number,
  wasIdleSince: (sinceMs: number) => boolean | Promise<boolean>,
): Promise<boolean> {
  for (const { id, timeMs: beganMs, latestMs } of competingTimelines) {
    if (timeMs < beganMs) continue;
    if (timeMs <= latestMs || (await wasIdleSince(latestMs))) {
      warn(io, [`timeline ${id} has a different state for that time: a restored or copied cluster was running`]);
      return true;
    }
    if (timeMs - latestMs < WARNING_PERIOD_MS) {
      warn(io, [
        `the cluster on timeline ${id} accepted writes until ${formatLocalTime(latestMs)}, ` +
          'and clients may still have been using it at the requested time',
      ]);
    }
  }
  return false;
}

/**
 * Warns if the revision number may have been used for two different states. Returns true if the backup confirms that,
 * or cannot rule it out.
 */
export function checkRevision(context: CommandContext, anomalies: HistoryAnomalies, revision: number): boolean {
  const { forcedRestarts: forces = [], losses = [], competingTimelines = [], unverifiedUntil } = anomalies;
  const caveat =
    anomalies.caveat ?? (revision < (unverifiedUntil?.revision ?? 0) ? UNVERIFIABLE_BACKUP_WARNING : undefined);

  const loss = losses.find(({ timeMs, highestReusedRevision: reusedMax }) => {
    const force = forces.findLast((one) => one.timeMs <= timeMs);
    return (force?.revision ?? 0) < revision && revision <= (reusedMax ?? (isRecent(timeMs) ? revision : 0));
  });
  const force = forces.findLast((one) => one.revision < revision && isRecent(one.timeMs));
  const sinceMs = (loss ?? force)?.timeMs;
  if (sinceMs !== undefined) {
    const cause = `the cluster was forcibly recreated or rolled back at ${formatLocalTime(sinceMs)}`;
    warn(context.io, [
      `${cause}, so revision ${revision} may have referred to a different state before then; use --at to avoid the ambiguity`,
    ]);
  }

  const caveats = competingTimelines
    .filter((rival) => rival.revision < revision && revision <= rival.highestRevision)
    .map(
      ({ id }) =>
        `timeline ${id} has a different state at revision ${revision}: a forcibly recreated or copied cluster was running`,
    );
  if (caveat !== undefined) caveats.push(caveat);
  else if (unverifiedUntil !== undefined && isRecent(unverifiedUntil.timeMs)) {
    warn(context.io, [
      `if the cluster was rolled back before ${formatLocalTime(unverifiedUntil.timeMs)}, ` +
        `revision ${revision} may have referred to a different state before then`,
    ]);
  }
  warn(context.io, caveats);
  return loss !== undefined || caveats.length > 0;
}
