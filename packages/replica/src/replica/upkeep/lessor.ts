/**
 * Expires leases. The leader proposes the expiry, and the state machine decides by the replicated deadline and the proposal's stamp, so a
 * lease stays if its renewal was applied first.
 *
 * A leader that has paused must not end leases at once [B71]. If another member leads by then, its proposals do not commit. If it
 * still leads, renewals may be waiting in its sockets: it reads them for an election timeout first. A new leader waits as long,
 * because clients have yet to find it. The time between two ticks shows a pause.
 *
 * One proposal is in progress at a time, because two would name the same leases. The next one follows when it is applied, so that many
 * leases that expire together end quickly, in small entries that do not block other requests.
 *
 * Marks: while there are leases and no command carries a time, an empty proposal advances the replicated time every TIME_MARK_MS.
 * After a restart of all members, leases last longer by the time since the last stamp, about TIME_MARK_MS at most.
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
    // Continue with the next batch, unless the term changed or the process paused. In that case the next tick starts a grace period.
    if (hasEnded && this.#owner.leaderTerm() === this.#term && !this.#stoodStill(nowMs)) this.#endWhatIsDue(nowMs);
  }
}
