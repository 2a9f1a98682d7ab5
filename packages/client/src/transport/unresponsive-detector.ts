/**
 * Distinguishes an unresponsive member from a slow request, by sending a ping.
 * docs/internals/decisions/leaving-a-silent-member.md explains what happens then.
 *
 * Time is counted in ticks of the connection's timer, so a pause of this process counts as one tick (see timers.ts).
 *
 * The ping's timeout grows by twice the slowest recent round trip. An overloaded member thus gets more time after each
 * wrong suspicion, which ends a chain of moves. The timeout also allows for the largest pending request, because the
 * ping travels after it. On a slower link, such a request moves only once, and never to the same member. A download
 * needs no allowance, because any received byte ends a silence.
 *
 * etcd and Quorate count a strike for a ping that follows another within 5 s, and close the connection at the third. A
 * response makes the next ping free. If a request still waits a second after that ping, the client risks one strike and
 * asks for the status, whose response clears the strike. This works whatever interval the server is set to.
 */

export const TICK_MS = 50;
/** Time without incoming data after which a pending request triggers a ping. */
const FIRST_PING_AFTER_MS = 100;
/** Time without incoming data after which a request that is still pending triggers another ping. */
const RECHECK_MS = 1_000;
/** Minimum timeout for a ping. */
const PING_TIMEOUT_MS = 250;
/**
 * Cap on the round-trip time that extends the ping timeout. One ping delayed by a network outage must not make a later
 * call miss its deadline.
 */
const ROUND_TRIP_MS_MAX = 1_000;
/** Time for which one slow ping extends the ping timeout. */
const SLOW_PING_TTL_MS = 60_000;
/** Interval at which an unresponsive member is reported again. */
const REPORT_MS = 1_000;
/**
 * Slowest upload rate for which the ping timeout allows. A server acknowledges requests above UPLOAD_BYTES_MAX in
 * parts, by window updates.
 */
const UPLOAD_BYTES_PER_MS = 64;
const UPLOAD_BYTES_MAX = 256 * 1024;
/** Request size from which an upload slower than UPLOAD_BYTES_PER_MS can make a member look unresponsive. */
export const LARGE_REQUEST_BYTES: number = PING_TIMEOUT_MS * UPLOAD_BYTES_PER_MS;

export interface DetectorDependencies {
  /** Returns whether a request waits for its response. */
  isWaiting(): boolean;
  /** Returns the size of the largest request that may still be on its way. */
  uploadBytes(): number;
  ping(): void;
  /** Sends a small request. Its response resets the server's limit on pings. */
  probe(): void;
  /** Called when the member has become unresponsive, and again every second. */
  onUnresponsive(): void;
  nowMs(): number;
}

export class UnresponsiveDetector {
  isUnresponsive = false;
  /** Whether a ping waits for its response. */
  isPingPending = false;
  readonly #deps: DetectorDependencies;
  #isOpen = false;
  #roundTripMs = 0;
  /** The slowest recent ping's duration, and the time at which that measurement expires. */
  #slowPingMs = 0;
  #slowPingExpiryMs = 0;
  /** Time since the last byte or ping. */
  #idleMs = 0;
  #hasDataThisTick = false;
  #reportAtMs = 0;
  /**
   * Whether a ping since the last response came sooner than the server permits. gRPC servers tolerate two such
   * "strikes", and the second is reserved for a ping that crosses a response in transit.
   */
  #hasPingStrike = false;
  #mayPingWithoutStrike = true;

  constructor(deps: DetectorDependencies) {
    this.#deps = deps;
  }

  /**
   * Called when the handshake, which takes at least two round trips, has ended. Estimates the round-trip time from its
   * duration.
   */
  onOpen(): void {
    this.#isOpen = true;
    this.#roundTripMs = this.#idleMs / 2;
    this.#idleMs = 0;
  }

  /** Notes that bytes have arrived. Call it after their frames have been handled. */
  onData(): void {
    if (this.isPingPending) this.#recordPingTime();
    this.isUnresponsive = false;
    this.#hasDataThisTick = true;
    this.#idleMs = 0;
  }

  /**
   * Called for response headers or data, after which a gRPC server clears its ping strikes and allows one ping. A ping
   * in flight may be that one.
   */
  onResponse(): void {
    this.#hasPingStrike = false;
    this.#mayPingWithoutStrike = !this.isPingPending;
  }

  onPingAck(): void {
    if (this.isPingPending) this.#recordPingTime();
    this.isPingPending = false;
  }

  /** Pings the member, unless a ping is in flight. The caller must respect the server's minimum ping interval. */
  ping(): void {
    if (this.isPingPending) return;
    this.isPingPending = true;
    this.#mayPingWithoutStrike = false;
    this.#hasDataThisTick = false;
    this.#idleMs = 0;
    this.#reportAtMs = 0;
    this.#deps.ping();
  }

  /** Returns false if no more ticks are needed until the next request or ping. */
  tick(): boolean {
    if (!this.isPingPending && !this.#deps.isWaiting()) {
      this.#idleMs = 0;
      return false;
    }

    // Count a tick as idle only if no data arrived during it.
    if (this.#hasDataThisTick) this.#hasDataThisTick = false;
    else this.#idleMs += TICK_MS;

    if (this.isPingPending) this.#checkPingTimeout();
    else if (this.#isOpen && this.#idleMs >= FIRST_PING_AFTER_MS && this.#mayPingWithoutStrike) this.ping();
    else if (this.#isOpen && this.#idleMs >= RECHECK_MS && !this.#hasPingStrike) {
      // Ping again, because a failing machine is often slow first: it acknowledges the first ping, then freezes before
      // it responds to the request.
      this.#hasPingStrike = true;
      this.ping();
      this.#deps.probe();
    }
    return true;
  }

  #checkPingTimeout(): void {
    if (this.isUnresponsive ? this.#idleMs < this.#reportAtMs : !this.#isOverdue()) return;
    this.isUnresponsive = true;
    this.#reportAtMs = this.#idleMs + REPORT_MS;
    this.#deps.onUnresponsive();
  }

  #isOverdue(): boolean {
    const roundTripMs = Math.min(Math.max(this.#roundTripMs, this.#recentSlowPingMs()), ROUND_TRIP_MS_MAX);
    const lateMs = this.#idleMs - PING_TIMEOUT_MS - 2 * roundTripMs;
    if (lateMs < 0) return false;
    return lateMs >= Math.floor(Math.min(this.#deps.uploadBytes(), UPLOAD_BYTES_MAX) / UPLOAD_BYTES_PER_MS);
  }

  #recordPingTime(): void {
    if (this.#idleMs <= this.#recentSlowPingMs()) return;
    this.#slowPingMs = this.#idleMs;
    this.#slowPingExpiryMs = this.#deps.nowMs() + SLOW_PING_TTL_MS;
  }

  #recentSlowPingMs(): number {
    return this.#deps.nowMs() < this.#slowPingExpiryMs ? this.#slowPingMs : 0;
  }
}
