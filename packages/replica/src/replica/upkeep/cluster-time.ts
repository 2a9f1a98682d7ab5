/**
 * This member's estimate of cluster time, the clock used for lease expiry (docs/decisions/0009-cluster-time.md).
 *
 * The state machine has a time that only the stamps of applied commands advance. Between two stamps every member extrapolates that time
 * with its own monotonic clock:
 *
 *     now = the state's time after the last stamp applied here + the time since it was applied here
 *
 * A leader does not reset its estimate to its own stamps: a stamp is already old when it is applied, so each commit would set the
 * clock back. All other members adopt each stamp, even if their estimate goes backwards. A leader stamps nothing until it has applied an
 * entry of its own term, and therefore all entries of earlier terms.
 *
 * Safety: no lease ends before its time to live has passed since the command that granted it was proposed. For a command X with a
 * time, let p(X) be the moment of its proposal and S(X) the state's time after it. Then for all X, and all Y after X in the log,
 *
 *     (1)  S(Y) - S(X) <= p(Y) - p(X)          (2)  estimate(t) - S(X) <= t - p(X)   wherever X is applied
 *
 * Both follow by induction over the log. Leader L stamps Y.
 *
 * - X is of L's term: L's estimate has continued from S(X) since p(X), because no other command of that term changes it.
 * - X is of an earlier term: let Z be the last command with a time before L's term. L applied Z after p(Z), and took S(Z) as its
 *   estimate then. So S(Y) <= S(Z) + p(Y) - p(Z), and (1) for Z and X gives (1) for Y and X.
 *
 * (2) is the same for the moment t instead of p(Y). A lease granted by X ends by a Y with S(Y) >= S(X) + its time to live, so by (1) at
 * least that long after p(X). Clocks must run at the same rate, but need not agree: a clock that is slow by 0.1 % makes leases
 * last 0.1 % longer. All of this holds to the millisecond, the unit of stamps.
 *
 * Liveness: a change of leaders loses the time from a command's proposal until the next leader applies it. While no member runs,
 * time stops, and it resumes from the last stamp (see checkpoints in lessor.ts). Neither shortens a lease.
 */
import type { Clock } from '../../seams/index.js';

export class ClusterTime {
  readonly #clock: Clock;
  /** The cluster time when the local clock read #anchorMs. */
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
   * Call after applying any timestamped command, even if the state's time `stampedMs` did not change. `isOwn` is true if this member
   * stamped the command as the leader of the current term.
   */
  follow(stampedMs: number, isOwn: boolean): void {
    if (isOwn) return;
    this.#estimateMs = stampedMs;
    this.#anchorMs = this.#clock.nowMs();
  }
}
