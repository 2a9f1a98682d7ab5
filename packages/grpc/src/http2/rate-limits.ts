/**
 * Flood protection: token buckets and the ping policy.
 *
 * An HTTP/2 client can make the server work at almost no cost to itself. It can start requests and cancel them
 * immediately (CVE-2023-44487), send settings and pings that must be acknowledged, or send frames that do nothing. The
 * server charges each of these to a budget that a well-behaved client never exhausts.
 */

export class TokenBucket {
  readonly #burst: number;
  readonly #perMs: number;
  #tokens: number;
  #refilledMs: number;

  constructor(burst: number, perSecond: number, nowMs: number) {
    this.#burst = burst;
    this.#perMs = perSecond / 1000;
    this.#tokens = burst;
    this.#refilledMs = nowMs;
  }

  /** Takes `amount` from the budget. Returns false and takes nothing if too little is left. */
  take(nowMs: number, amount: number): boolean {
    if (this.#tokens < amount) {
      this.#tokens = Math.min(this.#burst, this.#tokens + (nowMs - this.#refilledMs) * this.#perMs);
      this.#refilledMs = nowMs;
      if (this.#tokens < amount) return false;
    } else if (this.#tokens === this.#burst) {
      this.#refilledMs = nowMs;
    }
    this.#tokens -= amount;
    return true;
  }

  /** Adds `amount` to the budget, without exceeding the burst size. */
  give(amount: number): void {
    if (this.#tokens < this.#burst) this.#tokens = Math.min(this.#burst, this.#tokens + amount);
  }
}

/** Minimum interval between client pings on a connection with no open calls (gRFC A8; grpc-go's EnforcementPolicy). */
const IDLE_PING_INTERVAL_MS = 7_200_000;
const STRIKES_MAX = 2;

/** Limits how often a client may ping. Follows grpc-go's policy, with etcd's minimum interval. */
export class PingPolicy {
  readonly #intervalMs: number;
  #lastMs = -Infinity;
  #strikes = 0;
  /**
   * True if the server has sent data since the last ping. The next ping is then always allowed, because clients that
   * are receiving data use pings to estimate the bandwidth.
   */
  #isNextPingAllowed = false;

  constructor(intervalMs: number) {
    this.#intervalMs = intervalMs;
  }

  allowNextPing(): void {
    this.#isNextPingAllowed = true;
  }

  /**
   * Records a ping from the client. Returns false if the client has pinged too often, in which case the connection must
   * be closed.
   */
  ping(nowMs: number, hasCalls: boolean): boolean {
    const interval = hasCalls ? this.#intervalMs : IDLE_PING_INTERVAL_MS;
    if (this.#isNextPingAllowed) this.#strikes = 0;
    else if (nowMs < this.#lastMs + interval) this.#strikes += 1;
    this.#isNextPingAllowed = false;
    this.#lastMs = nowMs;
    return this.#strikes <= STRIKES_MAX;
  }
}
