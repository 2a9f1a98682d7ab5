/**
 * This member's estimate of cluster time, the clock used for lease expiry
 * (docs/internals/decisions/cluster-time.md).
 *
 * The leader stamps some commands with the cluster time. The state machine's time advances only when it applies a
 * stamped command. Between two stamps, every member extrapolates the state machine's time with its own monotonic clock:
 *
 *     now = the state's time after the last stamp applied here + the time since it was applied here
 *
 * A member resets its estimate at each stamp that it applies, even if the estimate goes backwards. Otherwise a new
 * leader whose estimate was ahead would end leases early. A leader does not reset its estimate for stamps of its own
 * term: a stamp is already old when it is applied, so each commit would set the clock back, and idle leases would
 * outlive their deadline. A leader stamps nothing until it has applied an entry of its own term, and therefore all
 * entries of earlier terms.
 *
 * Safety: a lease lasts at least its TTL, counted from the moment its grant was proposed. For a stamped command X, let
 * p(X) be the real time at which X was proposed, and S(X) the state's time after X is applied. Then for every X, every
 * later command Y, and every real time t:
 *
 *     (1)  S(Y) - S(X) <= p(Y) - p(X)          (2)  estimate(t) - S(X) <= t - p(X)   on every member that has applied X
 *
 * Both follow by induction over the log. To prove (1), let L be the leader that stamps Y. There are two cases:
 *
 * - X is from L's term. L's estimate has advanced from S(X) with the clock since p(X), because L's own stamps never
 *   reset it.
 * - X is from an earlier term. Let Z be the last stamped command before L's term. L applied Z after p(Z), and took S(Z)
 *   as its estimate then. So S(Y) <= S(Z) + p(Y) - p(Z). Adding inequality (1) for X and Z gives inequality (1) for X
 *   and Y.
 *
 * The proof of (2) is the same, with t in place of p(Y). A lease granted by X can be expired only by a command Y with
 * S(Y) >= S(X) + TTL. By (1), Y is proposed at least one TTL after X.
 *
 * Clocks must run at the same rate, but need not agree: a clock that is slow by 0.1 % makes leases last 0.1 % longer.
 * All of this holds to the millisecond, the unit of stamps.
 *
 * Liveness: cluster time can fall behind real time in two ways. First, a new leader continues from the last stamp,
 * which was already old when that leader applied it. Second, cluster time stops while no member runs, and later resumes
 * from the last stamp (see checkpoints in lease-expiry.ts). Either delay can only make a lease last longer. Keys with a
 * TTL make up for both delays (outage-tracker.ts).
 */
import type { Clock } from '@quorate/io';

export class ClusterTime {
  readonly #clock: Clock;
  /** The cluster time at a reference moment. `#anchorMs` is the local time at the same moment. */
  #estimateMs: number;
  #anchorMs: number;

  /** `stampedMs` is the cluster time recorded in the initial state. */
  constructor(clock: Clock, stampedMs: number) {
    this.#clock = clock;
    this.#estimateMs = stampedMs;
    this.#anchorMs = clock.nowMs();
  }

  /** The estimated cluster time in whole milliseconds. */
  get nowMs(): number {
    return this.#estimateMs + Math.max(0, Math.floor(this.#clock.nowMs() - this.#anchorMs));
  }

  /**
   * Call this after applying any timestamped command, even if the state's time did not change. `stampedMs` is the
   * state's time. `isOwn` is true if this member stamped the command as the leader of the current term.
   */
  syncTo(stampedMs: number, isOwn: boolean): void {
    if (isOwn) return;
    this.#estimateMs = stampedMs;
    this.#anchorMs = this.#clock.nowMs();
  }
}
