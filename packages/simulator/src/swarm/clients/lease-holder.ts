/** Tracks one client's leases and chooses the client's next lease request. */
import type { Command, LeaseId } from '@quorate/state-machine';
import type { Stream } from '../../world/random.js';

const HELD_LEASES_MAX = 3;
const REVOKE_CHANCE = 0.1;
/** Probability that the client tries to renew a lease that it has already given up. */
const LATE_RENEWAL_CHANCE = 0.15;
/** Probability that a grant reuses the id of a lease that the client has given up. */
const REUSE_ID_CHANCE = 0.1;
const RELEASED_LEASES_MAX = 8;
/** Number of lease ids reserved for each client. */
const IDS_PER_CLIENT = 1_000_000;
const SECOND_MS = 1_000;

type LeaseOperation = Extract<Command['operation'], { readonly kind: 'lease-grant' | 'lease-renew' | 'lease-revoke' }>;

interface HeldLease {
  readonly lease: LeaseId;
  /** Time after which the client stops renewing the lease. */
  readonly renewUntilMs: number;
}

export class LeaseHolder {
  readonly #random: Stream;
  readonly #secondsMax: number;
  #nextId: number;
  #held: HeldLease[] = [];
  #releasedLeases: LeaseId[] = [];

  constructor(random: Stream, client: number, secondsMax: number) {
    this.#random = random;
    this.#secondsMax = secondsMax;
    this.#nextId = client * IDS_PER_CLIENT + 1;
  }

  /**
   * The lease ids that the client may use in requests: the leases that it holds, plus a couple that it has recently
   * released or lost. Leases given up through abandon() are excluded.
   */
  get usableIds(): readonly LeaseId[] {
    return [...this.#held.map(({ lease }) => lease), ...this.#releasedLeases.slice(-2)];
  }

  /** Returns the client's next request about its leases. */
  next(nowMs: number): LeaseOperation {
    const random = this.#random;
    for (const { lease } of this.#held.filter(({ renewUntilMs: keptUntilMs }) => keptUntilMs < nowMs)) {
      this.#release(lease);
    }
    if (this.#releasedLeases.length > 0 && random.chance(LATE_RENEWAL_CHANCE)) {
      return { kind: 'lease-renew', lease: random.pick(this.#releasedLeases), timeMs: 0 };
    }
    if (this.#held.length === 0 || (this.#held.length < HELD_LEASES_MAX && random.chance(0.3))) return this.#grant();
    const { lease } = random.pick(this.#held);
    if (random.chance(REVOKE_CHANCE)) return { kind: 'lease-revoke', lease };
    return { kind: 'lease-renew', lease, timeMs: 0 };
  }

  #grant(): LeaseOperation {
    const random = this.#random;
    let lease = BigInt(this.#nextId);
    if (this.#releasedLeases.length > 0 && random.chance(REUSE_ID_CHANCE)) lease = random.pick(this.#releasedLeases);
    else this.#nextId += 1;
    return { kind: 'lease-grant', lease, ttlSeconds: 1 + random.integer(this.#secondsMax), timeMs: 0 };
  }

  /** Updates the client's leases from a response. `code` is the store's error code, or undefined on success. */
  onResponse(operation: LeaseOperation, code: string | undefined, nowMs: number): void {
    const { lease, kind } = operation;
    if (kind === 'lease-grant' && (code === undefined || code === 'lease-exists')) {
      const keptMs = this.#random.between(0, 3 * this.#secondsMax * SECOND_MS);
      this.#releasedLeases = this.#releasedLeases.filter((other) => other !== lease);
      this.#held = [...this.#held.filter((other) => other.lease !== lease), { lease, renewUntilMs: nowMs + keptMs }];
    } else if (kind === 'lease-revoke' || code !== undefined) this.#release(lease);
  }

  /**
   * Stops using a lease and lets it expire. Call this after a request with an unknown outcome. checks/requests.ts
   * matches lease requests to log entries by their order, which an unknown outcome makes ambiguous.
   */
  abandon(lease: LeaseId): void {
    this.#held = this.#held.filter((other) => other.lease !== lease);
    this.#releasedLeases = this.#releasedLeases.filter((other) => other !== lease);
  }

  #release(lease: LeaseId): void {
    this.abandon(lease);
    this.#releasedLeases = [...this.#releasedLeases, lease].slice(-RELEASED_LEASES_MAX);
  }
}
