/**
 * Distinguishes an unresponsive member from a slow request, by sending a ping. Decision 0040 explains the timeouts.
 *
 * Time is counted in ticks of the connection's timer, so a pause of this process counts as one tick (see timers.ts).
 */

export const TICK_MS = 50;
/** Time without incoming data after which a pending request triggers a ping. */
const QUIET_MS = 100;
/** Time without incoming data after which a request that is still pending triggers another ping. */
const RECHECK_MS = 1_000;
/** Minimum timeout for a ping. */
const PATIENCE_MS = 250;
/**
 * Cap on the round-trip time that extends the ping timeout. One ping delayed by a network outage must not make a later call miss its
 * deadline.
 */
const ROUND_TRIP_MS_MAX = 1_000;
/** Time for which one slow ping extends the ping timeout. */
const REMEMBERED_MS = 60_000;
/** Interval at which an unresponsive member is reported again. */
const REPORT_MS = 1_000;
/**
 * Slowest upload rate for which the ping timeout allows. A server acknowledges requests above UPLOAD_BYTES_MAX in parts, by window updates.
 */
const UPLOAD_BYTES_PER_MS = 64;
const UPLOAD_BYTES_MAX = 256 * 1024;
/** Request size from which an upload slower than UPLOAD_BYTES_PER_MS can make a member look unresponsive. */
export const LARGE_REQUEST_BYTES: number = PATIENCE_MS * UPLOAD_BYTES_PER_MS;

export interface SilenceOwner {
  /** Returns whether a request waits for its response. */
  isWaiting(): boolean;
  /** Returns the size of the largest request that may still be on its way. */
  uploadBytes(): number;
  ping(): void;
  /** Sends a small request. Its response resets the server's limit on pings. */
  probe(): void;
  /** Called when the member has become unresponsive, and again every second. */
  silent(): void;
  nowMs(): number;
}

export class Silence {
  isSilent = false;
  /** Whether a ping waits for its response. */
  isPinged = false;
  readonly #owner: SilenceOwner;
  #isOpen = false;
  #roundTripMs = 0;
  /** The slowest recent ping's duration, and the time at which that measurement expires. */
  #slowMs = 0;
  #slowUntilMs = 0;
  /** Time since the last byte or ping. */
  #quietMs = 0;
  #isHeard = false;
  #reportAtMs = 0;
  /**
   * Whether a ping since the last response came sooner than the server permits. gRPC servers tolerate two such "strikes", and the second is
   * reserved for a ping that crosses a response in transit.
   */
  #hasStrike = false;
  #isNextPingFree = true;

  constructor(owner: SilenceOwner) {
    this.#owner = owner;
  }

  /** Called when the handshake, which takes at least two round trips, has ended. Estimates the round-trip time from its duration. */
  opened(): void {
    this.#isOpen = true;
    this.#roundTripMs = this.#quietMs / 2;
    this.#quietMs = 0;
  }

  /** Notes that bytes have arrived. Call it after their frames have been handled. */
  heard(): void {
    if (this.isPinged) this.#noteWait();
    this.isSilent = false;
    this.#isHeard = true;
    this.#quietMs = 0;
  }

  /**
   * Called for response headers or data, after which a gRPC server clears its ping strikes and allows one ping. A ping in flight may be
   * that one.
   */
  responded(): void {
    this.#hasStrike = false;
    this.#isNextPingFree = !this.isPinged;
  }

  pingAnswered(): void {
    if (this.isPinged) this.#noteWait();
    this.isPinged = false;
  }

  /** Pings the member, unless a ping is in flight. The caller must respect the server's minimum ping interval. */
  ping(): void {
    if (this.isPinged) return;
    this.isPinged = true;
    this.#isNextPingFree = false;
    this.#isHeard = false;
    this.#quietMs = 0;
    this.#reportAtMs = 0;
    this.#owner.ping();
  }

  /** Returns false if no more ticks are needed until the next request or ping. */
  tick(): boolean {
    if (!this.isPinged && !this.#owner.isWaiting()) {
      this.#quietMs = 0;
      return false;
    }
    // Count a tick as idle only if no data arrived during it.
    if (this.#isHeard) this.#isHeard = false;
    else this.#quietMs += TICK_MS;
    if (this.isPinged) this.#judge();
    else if (this.#isOpen && this.#quietMs >= QUIET_MS && this.#isNextPingFree) this.ping();
    else if (this.#isOpen && this.#quietMs >= RECHECK_MS && !this.#hasStrike) {
      // Ping again, because a failing machine is often slow first: it acknowledges the first ping, then freezes before it responds to the
      // request.
      this.#hasStrike = true;
      this.ping();
      this.#owner.probe();
    }
    return true;
  }

  #judge(): void {
    if (this.isSilent ? this.#quietMs < this.#reportAtMs : !this.#isOverdue()) return;
    this.isSilent = true;
    this.#reportAtMs = this.#quietMs + REPORT_MS;
    this.#owner.silent();
  }

  #isOverdue(): boolean {
    const roundTripMs = Math.min(Math.max(this.#roundTripMs, this.#recentSlowMs()), ROUND_TRIP_MS_MAX);
    const lateMs = this.#quietMs - PATIENCE_MS - 2 * roundTripMs;
    if (lateMs < 0) return false;
    return lateMs >= Math.floor(Math.min(this.#owner.uploadBytes(), UPLOAD_BYTES_MAX) / UPLOAD_BYTES_PER_MS);
  }

  #noteWait(): void {
    if (this.#quietMs <= this.#recentSlowMs()) return;
    this.#slowMs = this.#quietMs;
    this.#slowUntilMs = this.#owner.nowMs() + REMEMBERED_MS;
  }

  #recentSlowMs(): number {
    return this.#owner.nowMs() < this.#slowUntilMs ? this.#slowMs : 0;
  }
}
