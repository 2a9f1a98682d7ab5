/**
 * Tells a silent member from a slow request, by a ping. Decision 0040 gives the reasons for the times.
 *
 * Time is counted in ticks of the owner's timer, so a pause of this process counts as one tick (see patience.ts).
 */

export const TICK_MS = 50;
/** Time without a byte after which a waiting request causes a ping. */
const QUIET_MS = 100;
/** Time without a byte after which a request that still waits causes another ping. */
const RECHECK_MS = 1_000;
/** Shortest wait for the response to a ping. */
const PATIENCE_MS = 250;
/** Longest round trip that lengthens that wait. A ping that sat out a drop-out of the network must not cost a later call its deadline. */
const ROUND_TRIP_MS_MAX = 1_000;
/** Time for which a slow response to a ping lengthens that wait. */
const REMEMBERED_MS = 60_000;
/** Time between two reports of one silence. */
const REPORT_MS = 1_000;
/** The slowest upload that is no silence. A server acknowledges a larger request in parts, by window updates. */
const UPLOAD_BYTES_PER_MS = 64;
const UPLOAD_BYTES_MAX = 256 * 1024;
/** Size from which a request on a still slower link can look like a silence. */
export const LARGE_REQUEST_BYTES: number = PATIENCE_MS * UPLOAD_BYTES_PER_MS;

export interface SilenceOwner {
  /** Returns whether a request waits for its response. */
  isWaiting(): boolean;
  /** Returns the size of the largest request that may still be on its way. */
  uploadBytes(): number;
  ping(): void;
  /** Sends a small request, whose response lets the client ping again. */
  probe(): void;
  /** Called when the member has become silent, and again every second. */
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
  /** The longest recent wait for a ping, and the time until which it counts. */
  #slowMs = 0;
  #slowUntilMs = 0;
  /** Time since the last byte or ping. */
  #quietMs = 0;
  #isHeard = false;
  #reportAtMs = 0;
  /** Whether an early ping has been sent since the last response. gRPC's servers allow two, and one is kept for a ping that crosses a response. */
  #hasStrike = false;
  #isNextPingFree = true;

  constructor(owner: SilenceOwner) {
    this.#owner = owner;
  }

  /** Ends the handshake, which has taken at least two round trips. The ticks so far have measured it. */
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

  /** Notes headers or data of a response, which clear the server's strikes. A ping under way may have used up the free one. */
  responded(): void {
    this.#hasStrike = false;
    this.#isNextPingFree = !this.isPinged;
  }

  pingAnswered(): void {
    if (this.isPinged) this.#noteWait();
    this.isPinged = false;
  }

  /** Pings the member, unless a ping is under way. The caller must keep to the server's interval. */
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
    // Only a whole tick without a byte counts.
    if (this.#isHeard) this.#isHeard = false;
    else this.#quietMs += TICK_MS;
    if (this.isPinged) this.#judge();
    else if (this.#isOpen && this.#quietMs >= QUIET_MS && this.#isNextPingFree) this.ping();
    else if (this.#isOpen && this.#quietMs >= RECHECK_MS && !this.#hasStrike) {
      // A failing machine is often slow first: it answers the free ping, and freezes before it responds.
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
