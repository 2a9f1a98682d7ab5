/**
 * Expires leases. The leader proposes the expiry, and the state machine compares the lease's deadline with the
 * proposal's timestamp. A lease therefore survives if its renewal is applied first.
 *
 * The leader expires no granted leases during a grace period of one election timeout. The grace period starts in two
 * cases:
 * - The leader was paused, as a long gap between ticks shows. Unread renewals may be waiting in its sockets [B71].
 * - The leader is new. Clients need time to find it.
 *
 * A member without peers gives no further grace to a lease that was overdue by an election timeout before its start. In
 * a store that is only ever opened for a moment, no lease would otherwise end.
 *
 * The lease of a key with a TTL has no grace period, because no client renews it. That lease is abandoned when a range
 * deletion removes the key. The leader expires abandoned leases together with those that are due. The deletion itself
 * thus need not visit each key.
 *
 * A leader that was deposed during a pause does no harm, because its proposals cannot commit.
 *
 * Only one batch is in flight at a time, because two would list the same leases. Each batch is proposed as soon as the
 * previous batch is applied. A mass expiry thus finishes quickly, in small entries that do not block other requests.
 *
 * Writers can create thousands of leases in the time of one batch. The next batch is larger by their number, so that
 * overdue leases become fewer at any rate of writes.
 *
 * Cluster time stops while all members are down, and resumes from the last timestamp in the log. Leases gain the time
 * that has passed since that timestamp. To keep the timestamp recent, the leader makes an empty proposal once the
 * timestamp is TIME_CHECKPOINT_MS old, provided that leases exist.
 */

import type { Clock } from '@quorate/io';
import type { LeaseId, StateMachine } from '@quorate/state-machine';
import { EXPIRED_AT_ONCE_MAX, EXTRA_EXPIRIES_MAX, OVERDUE_AT_ONCE_MAX, TIME_CHECKPOINT_MS } from '../common/limits.js';
import type { ClusterTime } from './cluster-time.js';

/** A gap between ticks longer than this many heartbeat intervals means that the process was paused [E31]. */
const PAUSE_HEARTBEATS = 3;

/** Milliseconds since the last timestamp from which a stop is worth another. */
const STOP_CHECKPOINT_MS = 100;

export interface LessorOptions {
  readonly tickMs: number;
  readonly heartbeatTicks: number;
  readonly electionTicks: number;
}

export interface LessorDependencies {
  readonly clock: Clock;
  readonly time: ClusterTime;
  store(): StateMachine;
  /** The current term if this member is the leader and has applied an entry of that term; otherwise undefined. */
  leaderTerm(): number | undefined;
  /** True while requests wait for the deletion of overdue keys (overdue-keys.ts). */
  isBlockingRequests(): boolean;
  hasPeers(): boolean;
  /**
   * Submits a proposal to expire these leases. Returns false if it is not accepted. Calls `over()` when the proposal
   * succeeds or fails.
   */
  propose(leases: readonly LeaseId[], over: () => void): boolean;
}

export class Lessor {
  readonly #options: LessorOptions;
  readonly #deps: LessorDependencies;
  #term: number | undefined;
  #lastTickMs: number;
  /** End of the grace period, during which no granted lease expires. */
  #graceUntilMs = 0;
  /** Leases with a deadline up to this cluster time get no grace period. */
  #noGraceUpToMs = Number.NEGATIVE_INFINITY;
  /** Number of the current batch's entries that are in flight. */
  #entriesInFlight = 0;
  #hasRecordedStop = false;

  constructor(options: LessorOptions, deps: LessorDependencies) {
    this.#options = options;
    this.#deps = deps;
    this.#lastTickMs = deps.clock.nowMs();
  }

  /**
   * Expires the leases that are due, if this member is the leader. Every member must call this at each tick, and may
   * call it in between.
   */
  tick(): void {
    const { tickMs, electionTicks } = this.#options;
    const nowMs = this.#deps.clock.nowMs();
    const term = this.#deps.leaderTerm();
    if (term !== this.#term || this.#wasPaused(nowMs)) this.#graceUntilMs = nowMs + electionTicks * tickMs;
    if (term !== this.#term) {
      const overdueMs = Math.max(0, this.#deps.store().timeMs - electionTicks * tickMs);
      this.#noGraceUpToMs = this.#deps.hasPeers() ? Number.NEGATIVE_INFINITY : overdueMs;
    }
    this.#lastTickMs = nowMs;
    this.#term = term;
    this.#expireDueLeases(nowMs, 0);
  }

  /**
   * Records the time at a stop. If every run ended before its first checkpoint, leases such as those of `once` would
   * last for years.
   */
  recordStop(): void {
    const store = this.#deps.store();
    const isStale = this.#deps.time.nowMs - store.timeMs >= STOP_CHECKPOINT_MS;
    if (this.#hasRecordedStop || !isStale || store.nextLeaseDeadline() === undefined) return;
    this.#hasRecordedStop = true;
    this.#deps.propose([], () => {});
  }

  #wasPaused(nowMs: number): boolean {
    const { tickMs, heartbeatTicks } = this.#options;
    return nowMs - this.#lastTickMs > PAUSE_HEARTBEATS * heartbeatTicks * tickMs;
  }

  /** `newLeases` is the number of leases that were created while the previous batch was in flight. */
  #expireDueLeases(clockMs: number, newLeases: number): void {
    if (this.#term === undefined || this.#entriesInFlight > 0) return;
    const { time } = this.#deps;
    const store = this.#deps.store();
    if (store.nextLeaseDeadline() === undefined) return;

    const nowMs = time.nowMs;
    const isGrace = clockMs < this.#graceUntilMs;
    const entryMax = this.#deps.isBlockingRequests() ? OVERDUE_AT_ONCE_MAX : EXPIRED_AT_ONCE_MAX;
    // A lease and its key count as two.
    const extra = 2 * Math.min(newLeases, EXTRA_EXPIRIES_MAX);
    const max = entryMax + extra;

    const due = isGrace ? store.keyLeasesDue(nowMs, max, this.#noGraceUpToMs) : store.leasesDue(nowMs, max);
    for (const lease of store.abandonedLeases(EXPIRED_AT_ONCE_MAX + extra - due.length)) due.push(lease);
    if (due.length === 0 && (isGrace || nowMs - store.timeMs < TIME_CHECKPOINT_MS)) return;

    const { grants } = store.keyspace.leases;
    for (let from = 0; from === 0 || from < due.length; from += entryMax) {
      if (!this.#deps.propose(due.slice(from, from + entryMax), () => this.#onProposalSettled(due[0], grants))) return;
      this.#entriesInFlight++;
    }
  }

  #onProposalSettled(first: LeaseId | undefined, grantsBefore: number): void {
    if (--this.#entriesInFlight > 0) return;
    const store = this.#deps.store();
    // Check that the first lease of the batch is really gone. The store expires no leases while a corruption alarm is
    // active.
    const hasEnded = first !== undefined && store.lease(first) === undefined;
    const nowMs = this.#deps.clock.nowMs();
    // If this member is still the leader of the same term and was not paused, expire the next batch of leases at once.
    // Otherwise leave the batch to the next tick, which starts a grace period.
    if (!hasEnded || this.#deps.leaderTerm() !== this.#term || this.#wasPaused(nowMs)) return;
    this.#expireDueLeases(nowMs, store.keyspace.leases.grants - grantsBefore);
  }
}
