/**
 * Checks lease expiry after faults stop. One lease is renewed continuously. All others must expire within their TTL
 * plus a margin, despite repeated leadership transfers.
 *
 * The check catches two kinds of bug:
 * - A new leader restarts the TTLs.
 * - The cluster's clock loses a little time with each renewal.
 */
import { encodeCommand, type LeaseId } from '@quorate/state-machine';
import type { Oracle } from '../../checks/oracle.js';
import type { RecordedRequest } from '../../checks/requests.js';
import type { Stream } from '../../world/random.js';
import type { World } from '../../world/world.js';

const KEPT_ALIVE_LEASE: LeaseId = 999n;
/** TTL in seconds of the one lease that is kept alive throughout the check. */
const KEPT_ALIVE_TTL_SECONDS = 60;
/** The client number that the lease expiry check uses for its own requests. */
const CLIENT_NUMBER = 200;
const TRANSFERS = 3;
/**
 * Time allowed for each leader change, in election timeouts. This covers finding the new leader, finishing pending
 * requests, and the grace period in which the new leader expires no leases.
 */
const ELECTIONS_PER_TRANSFER = 4;
/**
 * Extra milliseconds allowed for a lease to expire. This covers late timestamps, the leader's delay in expiring the
 * lease, and replication to all members.
 */
const SLACK_MS = 600;
const SECOND_MS = 1_000;

export class LeaseExpiryCheck {
  readonly #world: World;
  readonly #oracle: Oracle;
  readonly #random: Stream;
  readonly #beganMs: number;
  readonly untilMs: number;
  #stopped = false;
  #isGranted = false;

  constructor(world: World, oracle: Oracle) {
    this.#world = world;
    this.#oracle = oracle;
    this.#random = world.random.stream('lease finale');
    const { leaseSecondsMax, clockSkew, electionTicks, tickMs } = world.scenario;
    this.#beganMs = world.schedule.nowMs;
    const costMs = (1 + TRANSFERS) * ELECTIONS_PER_TRANSFER * electionTicks * tickMs;
    this.untilMs = this.#beganMs + (leaseSecondsMax * SECOND_MS + costMs) * (1 + clockSkew) + SLACK_MS;
  }

  start(): void {
    const { schedule, scenario } = this.#world;
    this.#renew();
    for (let i = 1; i <= TRANSFERS; i += 1) {
      const share = i / (TRANSFERS + 1);
      schedule.after(share * scenario.leaseSecondsMax * SECOND_MS, () => this.#transfer());
    }
  }

  stop(): void {
    this.#stopped = true;
  }

  /** Describes the leases that have not expired yet, ignoring the lease that is kept alive. */
  pendingReason(): string | undefined {
    const left = [...this.#oracle.model.leases.keys()].filter((lease) => lease !== KEPT_ALIVE_LEASE);
    return left.length === 0
      ? undefined
      : `leases ${left.join()} have not expired despite no renewal since ${this.#beganMs.toFixed(3)}`;
  }

  #transfer(): void {
    if (this.#stopped) return;
    const { leader, log } = this.#world;
    log.note('check', leader?.name ?? '', 'is to hand over');
    leader?.administer({ kind: 'transfer', target: 0 }, () => {});
  }

  /**
   * Keeps one lease alive while the others expire. Grants the lease first, and then renews it repeatedly, one request
   * at a time.
   */
  #renew(): void {
    const { schedule, scenario, platform } = this.#world;
    if (this.#stopped) return;
    const again = (): void => schedule.after(this.#random.between(0, scenario.tickMs), () => this.#renew());
    const { leader } = this.#world;
    if (leader === undefined) {
      again();
      return;
    }

    const request: RecordedRequest = {
      client: CLIENT_NUMBER,
      via: leader.name,
      operation: this.#isGranted
        ? { kind: 'lease-renew', lease: KEPT_ALIVE_LEASE, timeMs: 0 }
        : { kind: 'lease-grant', lease: KEPT_ALIVE_LEASE, ttlSeconds: KEPT_ALIVE_TTL_SECONDS, timeMs: 0 },
      invokedMs: schedule.nowMs,
      endedMs: Number.POSITIVE_INFINITY,
      outcome: 'pending',
      response: undefined,
      index: undefined,
      expected: undefined,
    };
    const data = encodeCommand(platform, this.#oracle.requests.add(request));

    const end = (outcome: 'ok' | 'rejected'): void => {
      request.outcome = outcome;
      request.endedMs = schedule.nowMs;
      if (outcome === 'ok') this.#isGranted = true;
      else this.#oracle.requests.recordRefusal(request);
      again();
    };

    const isReachable = leader.execute(data, (result) => {
      if (result.ok) {
        request.response = result.value;
        end('ok');
      } else if (result.outcome !== 'unknown') end('rejected');
      // The outcome is unknown, so send no further requests for this lease. checks/requests.ts matches lease requests
      // to log entries by their order, which an unknown outcome makes ambiguous.
      else request.outcome = 'unknown';
    });
    if (!isReachable) end('rejected');
  }
}
