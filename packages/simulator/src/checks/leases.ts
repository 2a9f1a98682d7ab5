/**
 * Checks the timing of leases against the simulation's clock. A member's clock may run faster or slower than that
 * clock, by at most `clockSkew`. The rules, by name:
 *
 *   lease too early   a lease does not expire until one TTL after its last renewal was requested
 *   cluster time      the timestamps of commands A and B differ by at most the time from A's request to B's commit
 *   key time          the same holds from a put with a TTL on, if the outages that leaders report are added
 *                     (outage-tracker.ts)
 *   lease standstill  when a paused leader resumes, it must not expire a lease whose renewal arrived in time during the
 *                     pause [B71]
 *
 * The model (oracle.ts) checks that a lease ends in one revision together with its keys. swarm/clients/lease-expiry.ts
 * checks that every lease eventually expires.
 */
import type { Command, LeaseId } from '@quorate/state-machine';
import { describe, type RecordedRequest } from './requests.js';
import { require } from './violation.js';

/** Rounding tolerance, since timestamps are whole milliseconds. */
const ROUNDING_MS = 1;
/**
 * Number of heartbeat intervals that a member must miss to count as paused (see lease-expiry.ts in @quorate/replica).
 */
const PAUSE_HEARTBEATS = 3;
const MS_PER_SECOND = 1000;

export interface LeaseRulesOptions {
  readonly clockSkew: number;
  readonly tickMs: number;
  readonly heartbeatTicks: number;
  /**
   * Milliseconds by which the wall clocks of all machines have jumped together. A leader may report them as an outage.
   */
  readonly wallClockJumpMs?: () => number;
}

/** An applied store command, with the reference model's response. */
export interface ModelledCommand {
  readonly command: Command;
  readonly request: RecordedRequest | undefined;
  readonly response: unknown;
  /** Term of the entry. */
  readonly term: number;
  /** Simulation time at which the command was first applied by any member. */
  readonly nowMs: number;
}

interface Renewal {
  /** Simulation time at which the grant or renewal was requested. */
  readonly requestedMs: number;
  readonly ttlSeconds: number;
}

export class LeaseRules {
  readonly #options: LeaseRulesOptions;
  readonly #lastRenewals = new Map<LeaseId, Renewal>();
  /** Leases that have expired. */
  readonly #expired = new Map<LeaseId, Renewal>();
  /**
   * The smallest lead of any command so far, in milliseconds. A command's lead is its timestamp minus the time on the
   * fastest possible clock. Here that clock is read at the moment when the command was requested.
   *
   * When a later command is applied, its lead at that moment must not exceed this value. A larger lead means that
   * timestamps advance too fast.
   */
  #minLeadMs = Number.POSITIVE_INFINITY;
  /** Sum of the outages that leaders have reported, in milliseconds. */
  #skippedMs = 0;
  /** Like #minLeadMs, but for puts with a TTL, measured on the clock by which keys expire. */
  #minKeyLeadMs = Number.POSITIVE_INFINITY;

  constructor(options: LeaseRulesOptions) {
    this.#options = options;
  }

  /** Speed of the fastest member clock relative to simulation time. */
  get #rateMax(): number {
    return 1 / (1 - this.#options.clockSkew);
  }

  checkCommand(applied: ModelledCommand): void {
    const { operation, timeMs } = applied.command;
    if (operation.kind === 'lease-expire') this.#checkExpiry(applied);
    if (operation.kind === 'lease-grant' || operation.kind === 'lease-renew') {
      this.#checkRenewalDuringPause(applied, operation.lease);
      this.#recordRenewal(applied, operation.lease);
    }
    if ('timeMs' in operation) this.#checkTimestamp(applied, operation.timeMs);
    else if (timeMs !== undefined) this.#checkTimestamp(applied, timeMs);
    // A member extrapolates wall-clock time with its monotonic clock, so the rule holds only if the clocks run at the
    // right rate.
    if (this.#options.clockSkew === 0) this.#checkKeyTime(applied);
  }

  #checkKeyTime({ command: { operation, timeMs }, request, nowMs }: ModelledCommand): void {
    if (timeMs !== undefined && request !== undefined) {
      this.#minKeyLeadMs = Math.min(this.#minKeyLeadMs, timeMs + this.#skippedMs - request.invokedMs);
    }
    if (operation.kind !== 'lease-expire' || operation.date === undefined) return;
    this.#skippedMs += operation.date.skippedMs;
    const excessMs =
      operation.timeMs + this.#skippedMs - nowMs - (this.#options.wallClockJumpMs?.() ?? 0) - this.#minKeyLeadMs;
    require(excessMs <= ROUNDING_MS, 'key time', () => {
      return `keys expire ${excessMs.toFixed(3)} ms too early after the outage reported at ${nowMs.toFixed(3)}`;
    });
  }

  #recordRenewal({ response, request }: ModelledCommand, lease: LeaseId): void {
    const { kind, ttlSeconds } = response as { readonly kind: string; readonly ttlSeconds: number };
    if (kind === 'lease' && request !== undefined) {
      this.#lastRenewals.set(lease, { requestedMs: request.invokedMs, ttlSeconds });
      this.#expired.delete(lease);
    }
  }

  #checkExpiry({ response, nowMs }: ModelledCommand): void {
    const { ended = [] } = response as { readonly ended?: readonly LeaseId[] };
    for (const lease of ended) {
      const renewal = this.#lastRenewals.get(lease);
      if (renewal === undefined) continue;
      this.#expired.set(lease, renewal);
      const { requestedMs: askedMs, ttlSeconds } = renewal;
      require(nowMs >= this.#deadlineMs(renewal) - ROUNDING_MS, 'lease too early', () => {
        return (
          `lease ${lease} (TTL ${ttlSeconds} s) expired at ${nowMs.toFixed(3)}, ` +
          `but its last grant or renewal was requested at ${askedMs.toFixed(3)}`
        );
      });
    }
  }

  /** Simulation time before which the lease must not expire. */
  #deadlineMs({ requestedMs: askedMs, ttlSeconds }: Renewal): number {
    return askedMs + (ttlSeconds * MS_PER_SECOND) / this.#rateMax;
  }

  /**
   * Checks that the timestamps in commands advance no faster than the fastest member clock. See inequality (1) in
   * core's cluster-time.ts.
   */
  #checkTimestamp({ request, nowMs, command }: ModelledCommand, stampMs: number): void {
    const leadMs = stampMs - nowMs * this.#rateMax;
    require(leadMs <= this.#minLeadMs + ROUNDING_MS, 'cluster time', () => {
      return (
        `${command.operation.kind} has timestamp ${stampMs} and was applied at ${nowMs.toFixed(3)}: ` +
        `cluster time is ${(leadMs - this.#minLeadMs).toFixed(3)} ms ahead of the fastest possible clock`
      );
    });
    if (request !== undefined) {
      this.#minLeadMs = Math.min(this.#minLeadMs, stampMs - request.invokedMs * this.#rateMax);
    }
  }

  #checkRenewalDuringPause({ request, response, term, nowMs }: ModelledCommand, lease: LeaseId): void {
    const arrival = request?.arrival;
    const expired = this.#expired.get(lease);
    const { code } = response as { readonly code?: string };
    if (request === undefined || arrival?.resumedMs === undefined || expired === undefined) return;

    const { clockSkew, tickMs, heartbeatTicks } = this.#options;
    const standstillMs = (PAUSE_HEARTBEATS * heartbeatTicks + 1) * tickMs * (1 + clockSkew);
    const wasPaused = arrival.resumedMs - arrival.pausedMs > standstillMs;
    const isItsOwn = arrival.term === term && code === 'lease-not-found';
    if (!wasPaused || !isItsOwn || arrival.arrivedMs >= this.#deadlineMs(expired)) return;

    require(false, 'lease standstill', () => {
      return (
        `lease ${lease} had expired by ${nowMs.toFixed(3)}, ` +
        `although this renewal reached the paused leader in time: ${describe(request)}`
      );
    });
  }
}
