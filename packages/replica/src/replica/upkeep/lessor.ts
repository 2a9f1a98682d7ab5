/**
 * Expires leases. The leader proposes the expiry, and the state machine compares the lease's deadline with the proposal's timestamp. A
 * lease therefore survives if its renewal is applied first.
 *
 * A leader that resumes from a pause, detected as a long gap between ticks, must not expire leases at once [B71]. If it was deposed
 * during the pause, no harm is done, because its proposals cannot commit. If it is still the leader, unread renewals may be waiting in
 * its sockets, so it allows a grace period of one election timeout. A new leader allows the same grace period, so that clients can find
 * it.
 *
 * Only one proposal is in flight at a time, because two would list the same leases. Each batch is proposed as soon as the previous batch
 * is applied, so a mass expiry finishes quickly, in small entries that do not block other requests.
 *
 * While leases exist but no timestamped commands arrive, the leader checkpoints cluster time with an empty proposal every TIME_MARK_MS.
 * Restarting all members therefore extends leases by about TIME_MARK_MS at most.
 */
import type { Clock } from '../../seams/index.js';
import type { LeaseId, Store } from '../../store/index.js';
import { EXPIRED_AT_ONCE_MAX, TIME_MARK_MS } from '../common/limits.js';
import type { ClusterTime } from './cluster-time.js';

/** A gap between ticks longer than this many heartbeat intervals means that the process was paused [E31]. */
const STANDSTILL_HEARTBEATS = 3;

export interface LessorOptions {
  readonly tickMs: number;
  readonly heartbeatTicks: number;
  readonly electionTicks: number;
}

export interface LessorOwner {
  readonly clock: Clock;
  readonly time: ClusterTime;
  store(): Store;
  /** The current term if this member is the leader and has applied an entry of that term; otherwise undefined. */
  leaderTerm(): number | undefined;
  /** Proposes expiring these leases, and calls `over` on success or failure. Returns false if the proposal is not accepted. */
  propose(leases: readonly LeaseId[], over: () => void): boolean;
}

export class Lessor {
  readonly #options: LessorOptions;
  readonly #owner: LessorOwner;
  #term: number | undefined;
  #lastTickMs: number;
  /** End of the grace period, during which no lease expires. */
  #graceUntilMs = 0;
  #isUnderWay = false;

  constructor(options: LessorOptions, owner: LessorOwner) {
    this.#options = options;
    this.#owner = owner;
    this.#lastTickMs = owner.clock.nowMs();
  }

  /** Call it on every member at each tick. */
  tick(): void {
    const { tickMs, electionTicks } = this.#options;
    const nowMs = this.#owner.clock.nowMs();
    const term = this.#owner.leaderTerm();
    if (term !== this.#term || this.#stoodStill(nowMs)) this.#graceUntilMs = nowMs + electionTicks * tickMs;
    this.#lastTickMs = nowMs;
    this.#term = term;
    this.#endWhatIsDue(nowMs);
  }

  #stoodStill(nowMs: number): boolean {
    const { tickMs, heartbeatTicks } = this.#options;
    return nowMs - this.#lastTickMs > STANDSTILL_HEARTBEATS * heartbeatTicks * tickMs;
  }

  #endWhatIsDue(clockMs: number): void {
    if (this.#term === undefined || this.#isUnderWay || clockMs < this.#graceUntilMs) return;
    const { time } = this.#owner;
    const store = this.#owner.store();
    const deadlineMs = store.nextLeaseDeadline();
    if (deadlineMs === undefined) return;
    const nowMs = time.nowMs;
    const isDue = deadlineMs <= nowMs;
    if (!isDue && nowMs - store.timeMs < TIME_MARK_MS) return;
    const due = isDue ? store.leasesDue(nowMs, EXPIRED_AT_ONCE_MAX) : [];
    this.#isUnderWay = this.#owner.propose(due, () => this.#over(due));
  }

  #over([first]: readonly LeaseId[]): void {
    this.#isUnderWay = false;
    // Check that the lease is really gone: the store expires no leases while a corruption alarm is active.
    const hasEnded = first !== undefined && this.#owner.store().lease(first) === undefined;
    const nowMs = this.#owner.clock.nowMs();
    // Continue with the next batch. If the term has changed or the process was paused, stop instead: the next tick starts a grace period.
    if (hasEnded && this.#owner.leaderTerm() === this.#term && !this.#stoodStill(nowMs)) this.#endWhatIsDue(nowMs);
  }
}
