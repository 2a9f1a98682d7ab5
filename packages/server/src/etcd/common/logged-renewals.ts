/**
 * Caches the lease renewals that recently went through the Raft log (lease/renewals.ts). All callers share the cache,
 * because an idle caller's own cache would never be pruned.
 */
import { type LeaseId, RENEWAL_SLACK_MS_MAX, renewalSlackMs } from '@quorate/state-machine';

/**
 * A timestamp from two clocks, because neither is reliable alone. The monotonic clock may stop while the machine
 * sleeps, and the wall clock may jump.
 */
export interface ClockReadings {
  readonly monotonicMs: number;
  readonly wallMs: number;
}

function isWithin(slackMs: number, from: ClockReadings, to: ClockReadings): boolean {
  const wallMs = to.wallMs - from.wallMs;
  return to.monotonicMs - from.monotonicMs < slackMs && wallMs >= 0 && wallMs < slackMs;
}

/** A renewal that went through the Raft log. */
interface LoggedRenewal {
  readonly askedAt: ClockReadings;
  readonly ttlSeconds: number;
}

export class LoggedRenewals {
  /**
   * For each lease, the last renewal that went through the Raft log. The entries are kept in two maps, so that old
   * entries can be dropped cheaply.
   *
   * New entries go into #latest. Periodically, #previous is dropped as a whole and #latest takes its place. By then,
   * every renewal in
   * #previous is too old to let a later renewal skip the log.
   */
  #latest = new Map<LeaseId, LoggedRenewal>();
  #previous = new Map<LeaseId, LoggedRenewal>();
  #latestSince: ClockReadings | undefined;

  /**
   * Returns the lease's TTL if its last logged renewal is recent enough (renewalSlackMs()) for a new one to skip the
   * log.
   */
  ttlWithinSlack(lease: LeaseId, at: ClockReadings): number | undefined {
    const logged = this.#latest.get(lease) ?? this.#previous.get(lease);
    return logged && isWithin(renewalSlackMs(logged.ttlSeconds), logged.askedAt, at) ? logged.ttlSeconds : undefined;
  }

  add(lease: LeaseId, requestedAt: ClockReadings, ttlSeconds: number): void {
    if (this.#latestSince === undefined || !isWithin(RENEWAL_SLACK_MS_MAX, this.#latestSince, requestedAt)) {
      this.#previous = this.#latest;
      this.#latest = new Map();
      this.#latestSince = requestedAt;
    }
    this.#latest.set(lease, { askedAt: requestedAt, ttlSeconds });
  }
}
