/**
 * Checks the timing of leases against the simulation's clock. A member's clock may run faster or slower than that clock, by at most
 * `clockSkew`. The rules, by name:
 *
 *   lease too early   a lease does not expire until one TTL after its last renewal was requested
 *   cluster time      the timestamps of commands A and B differ by at most the time from A's request to B's commit
 *   key time          the same holds from a put with a TTL on, if the outages that leaders report are added (outage-tracker.ts)
 *   lease standstill  when a paused leader resumes, it must not expire a lease whose renewal arrived in time during the pause [B71]
 *
 * The model (oracle.ts) checks that a lease ends in one revision together with its keys. swarm/clients/lease-finale.ts checks that every lease
 * eventually expires.
 */
import type { Command, LeaseId } from '@quorate/store';
import { describe, type Question } from './questions.js';
import { require } from './violation.js';

/** Rounding tolerance, since timestamps are whole milliseconds. */
const ROUNDING_MS = 1;
/** Number of heartbeat intervals that a member must miss to count as paused (see lease-expiry.ts in @quorate/core). */
const STANDSTILL_HEARTBEATS = 3;
const MS = 1000;

export interface LeaseRulesOptions {
  readonly clockSkew: number;
  readonly tickMs: number;
  readonly heartbeatTicks: number;
  /** Milliseconds by which the wall clocks of all machines have jumped together. A leader may report them as an outage. */
  readonly jumpedMs?: () => number;
}

/** An applied store command, with the reference model's response. */
export interface ModelledCommand {
  readonly command: Command;
  readonly question: Question | undefined;
  readonly response: unknown;
  /** Term of the entry. */
  readonly term: number;
  /** Simulation time at which the command was first applied by any member. */
  readonly nowMs: number;
}

interface Extended {
  /** Simulation time at which the grant or renewal was requested. */
  readonly askedMs: number;
  readonly ttlSeconds: number;
}

export class LeaseRules {
  readonly #options: LeaseRulesOptions;
  readonly #extended = new Map<LeaseId, Extended>();
  /** Leases that have expired. */
  readonly #expired = new Map<LeaseId, Extended>();
  /**
   * The smallest lead of any command so far, in milliseconds. A command's lead is its timestamp minus the time on the fastest possible
   * clock. Here that clock is read at the moment when the command was requested.
   *
   * When a later command is applied, its lead at that moment must not exceed this value. A larger lead means that timestamps advance too
   * fast.
   */
  #leastLead = Number.POSITIVE_INFINITY;
  /** Sum of the outages that leaders have reported, in milliseconds. */
  #skippedMs = 0;
  /** Like #minLeadMs, but for puts with a TTL, measured on the clock by which keys expire. */
  #leastKeyLead = Number.POSITIVE_INFINITY;

  constructor(options: LeaseRulesOptions) {
    this.#options = options;
  }

  /** Speed of the fastest member clock relative to simulation time. */
  get #rateMax(): number {
    return 1 / (1 - this.#options.clockSkew);
  }

  applied(applied: ModelledCommand): void {
    const { operation, timeMs } = applied.command;
    if (operation.kind === 'lease-expire') this.#expire(applied);
    if (operation.kind === 'lease-grant' || operation.kind === 'lease-renew') {
      this.#checkStandstill(applied, operation.lease);
      this.#extend(applied, operation.lease);
    }
    if ('timeMs' in operation) this.#checkStamp(applied, operation.timeMs);
    else if (timeMs !== undefined) this.#checkStamp(applied, timeMs);
    // A member extrapolates wall-clock time with its monotonic clock, so the rule holds only if the clocks run at the right rate.
    if (this.#options.clockSkew === 0) this.#checkKeyTime(applied);
  }

  #checkKeyTime({ command: { operation, timeMs }, question, nowMs }: ModelledCommand): void {
    if (timeMs !== undefined && question !== undefined) {
      this.#leastKeyLead = Math.min(this.#leastKeyLead, timeMs + this.#skippedMs - question.invokedMs);
    }
    if (operation.kind !== 'lease-expire' || operation.date === undefined) return;
    this.#skippedMs += operation.date.skippedMs;
    const excessMs =
      operation.timeMs + this.#skippedMs - nowMs - (this.#options.jumpedMs?.() ?? 0) - this.#leastKeyLead;
    require(excessMs <= ROUNDING_MS, 'key time', () => {
      return `an outage that is reported at ${nowMs.toFixed(3)} ends keys ${excessMs.toFixed(3)} ms early`;
    });
  }

  #extend({ response, question }: ModelledCommand, lease: LeaseId): void {
    const { kind, ttlSeconds } = response as { readonly kind: string; readonly ttlSeconds: number };
    if (kind === 'lease' && question !== undefined) {
      this.#extended.set(lease, { askedMs: question.invokedMs, ttlSeconds });
      this.#expired.delete(lease);
    }
  }

  #expire({ response, nowMs }: ModelledCommand): void {
    const { ended = [] } = response as { readonly ended?: readonly LeaseId[] };
    for (const lease of ended) {
      const extended = this.#extended.get(lease);
      if (extended === undefined) continue;
      this.#expired.set(lease, extended);
      const { askedMs, ttlSeconds } = extended;
      require(nowMs >= this.#deadlineMs(extended) - ROUNDING_MS, 'lease too early', () => {
        return `lease ${lease} of ${ttlSeconds} s, last asked for at ${askedMs.toFixed(3)}, ends at ${nowMs.toFixed(3)}`;
      });
    }
  }

  /** Simulation time before which the lease must not expire. */
  #deadlineMs({ askedMs, ttlSeconds }: Extended): number {
    return askedMs + (ttlSeconds * MS) / this.#rateMax;
  }

  /**
   * Checks that the timestamps in commands advance no faster than the fastest member clock. See inequality (1) in core's cluster-time.ts.
   */
  #checkStamp({ question, nowMs, command }: ModelledCommand, stampMs: number): void {
    const leadMs = stampMs - nowMs * this.#rateMax;
    require(leadMs <= this.#leastLead + ROUNDING_MS, 'cluster time', () => {
      return `${command.operation.kind} is stamped ${stampMs} and applied at ${nowMs.toFixed(3)}: ${(leadMs - this.#leastLead).toFixed(3)} ms more have passed than can have`;
    });
    if (question !== undefined) {
      this.#leastLead = Math.min(this.#leastLead, stampMs - question.invokedMs * this.#rateMax);
    }
  }

  #checkStandstill({ question, response, term, nowMs }: ModelledCommand, lease: LeaseId): void {
    const arrival = question?.arrival;
    const expired = this.#expired.get(lease);
    const { code } = response as { readonly code?: string };
    if (question === undefined || arrival?.resumedMs === undefined || expired === undefined) return;
    const { clockSkew, tickMs, heartbeatTicks } = this.#options;
    const standstillMs = (STANDSTILL_HEARTBEATS * heartbeatTicks + 1) * tickMs * (1 + clockSkew);
    const stoodStill = arrival.resumedMs - arrival.pausedMs > standstillMs;
    const isItsOwn = arrival.term === term && code === 'lease-not-found';
    if (!stoodStill || !isItsOwn || arrival.arrivedMs >= this.#deadlineMs(expired)) return;
    require(false, 'lease standstill', () => {
      return `lease ${lease} has ended at ${nowMs.toFixed(3)}, though its leader had this, in time, while it stood still: ${describe(question)}`;
    });
  }
}
