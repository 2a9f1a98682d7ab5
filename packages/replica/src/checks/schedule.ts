/**
 * Decides when the leader begins a check by itself. The wall-clock time of the latest check is replicated, so neither a
 * new leader nor a restart postpones the next check.
 */
import type { CheckRecord } from '../members/check-record.js';

export const CHECK_INTERVAL_MS = 3_600_000;
/**
 * Milliseconds for which a process runs before it begins the first check of a cluster version, so that the members can
 * catch up.
 */
const SETTLE_MS = 60_000;
/** A failed or incomplete check is repeated after this fraction of the interval, once all members are connected. */
const RETRY_SHARE = 1 / 12;

export interface ScheduleInputs {
  /** 0 turns scheduled checks off. */
  readonly intervalMs: number;
  readonly dateMs: number;
  /** Milliseconds since this member's start. */
  readonly runningMs: number;
  readonly clusterVersion: number;
  isMember(id: number): boolean;
  /** Whether all members are connected, and no learner awaits its promotion. */
  areAllMembersReady(): boolean;
}

export function isCheckDue(last: CheckRecord | undefined, situation: ScheduleInputs): boolean {
  const { intervalMs, dateMs, runningMs, clusterVersion } = situation;
  const wasReplaced =
    last !== undefined && last.result !== 'equal' && last.members.some(({ id }) => !situation.isMember(id));
  if (wasReplaced && situation.areAllMembersReady()) return true;

  if (intervalMs === 0) return false;
  // Check soon after an upgrade. A stored check without `witnesses` does not say which states are copies, so the
  // members count as one witness until their hashes match.
  if (last?.clusterVersion !== clusterVersion || last.witnesses === undefined) {
    return runningMs >= Math.min(intervalMs, SETTLE_MS);
  }

  // A timestamp in the future, from a leader with a wrong clock, must not suspend the checks.
  const ageMs = Math.abs(dateMs - last.dateMs);
  return (
    ageMs >= intervalMs ||
    (last.result !== 'equal' && ageMs >= intervalMs * RETRY_SHARE && situation.areAllMembersReady())
  );
}
