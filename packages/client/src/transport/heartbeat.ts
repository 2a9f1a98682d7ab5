/**
 * Detects dead connections: pings the server after a period of silence, and closes the connection if nothing comes back. Any incoming data
 * counts as a reply, so a ping stuck behind a large response does not cause a timeout.
 */
import type { Settings } from '../arguments/client-options.js';

export interface HeartbeatOwner {
  /** Returns the number of bytes received so far. */
  bytesRead(): number;
  /** Returns whether the connection has calls or unwritten data. An idle connection is not pinged. */
  isBusy(): boolean;
  ping(): void;
  giveUp(): void;
}

/**
 * Number of liveness checks per period. The period is the keep-alive interval or the ping timeout, whichever is shorter.
 *
 * The heartbeat measures time by counting these checks. With a clock, a stalled event loop could cause a false timeout (see timers.ts).
 */
const CHECKS = 5;

export class Heartbeat {
  readonly #owner: HeartbeatOwner;
  readonly #silentChecksMax: number;
  readonly #answerChecksMax: number;
  readonly #checkMs: number;
  #timer: NodeJS.Timeout | undefined;
  /**
   * The setInterval() that created the timer. If an application's test had faked it, the timer never fires after the real one is restored.
   */
  #setBy: unknown;
  #bytesRead = 0;
  /** Number of consecutive liveness checks that found no new data. */
  #silentChecks = 0;
  #isPinged = false;
  #idleSinceMs: number = performance.now();

  constructor(owner: HeartbeatOwner, { keepAliveMs, keepAliveTimeoutMs }: Settings) {
    this.#owner = owner;
    this.#checkMs = Math.min(keepAliveMs, keepAliveTimeoutMs) / CHECKS;
    this.#silentChecksMax = Math.ceil(keepAliveMs / this.#checkMs);
    this.#answerChecksMax = Math.ceil(keepAliveTimeoutMs / this.#checkMs);
  }

  /**
   * Monitors the connection until a check finds it idle, so that calls in quick succession share one timer. After a long idle period, pings
   * immediately to detect a dropped connection.
   */
  start(): void {
    if (this.#timer !== undefined && this.#setBy === setInterval) return;
    clearInterval(this.#timer);
    this.#setBy = setInterval;
    this.#bytesRead = this.#owner.bytesRead();
    this.#silentChecks = 0;
    this.#isPinged = false;
    const idleMs = performance.now() - this.#idleSinceMs;
    if (idleMs >= this.#silentChecksMax * this.#checkMs) this.#ping();
    this.#timer = setInterval(() => this.#check(), this.#checkMs);
    this.#timer.unref();
  }

  stop(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
    this.#idleSinceMs = performance.now();
  }

  #check(): void {
    if (!this.#owner.isBusy()) return this.stop();
    const bytesRead = this.#owner.bytesRead();
    if (bytesRead !== this.#bytesRead) {
      this.#bytesRead = bytesRead;
      this.#silentChecks = 0;
      this.#isPinged = false;
      return;
    }
    this.#silentChecks += 1;
    if (!this.#isPinged) {
      if (this.#silentChecks >= this.#silentChecksMax) this.#ping();
    } else if (this.#silentChecks >= this.#answerChecksMax) {
      this.#owner.giveUp();
    }
  }

  #ping(): void {
    this.#isPinged = true;
    this.#silentChecks = 0;
    this.#owner.ping();
  }
}
