/**
 * Detects dead connections: pings the server after a period of silence, and closes the connection if nothing comes
 * back. Any incoming data counts as a reply, so a ping stuck behind a large response does not cause a timeout.
 */
import type { Settings } from '../arguments/client-options.js';

export interface HeartbeatDependencies {
  /** Returns the number of bytes received so far. */
  bytesRead(): number;
  /** Returns whether the connection has calls or unwritten data. An idle connection is not pinged. */
  isBusy(): boolean;
  ping(): void;
  giveUp(): void;
}

/**
 * Number of liveness checks per period. The period is the keep-alive interval or the ping timeout, whichever is
 * shorter.
 *
 * The heartbeat measures time by counting these checks. With a clock, a stalled event loop could cause a false timeout
 * (see timers.ts).
 */
const CHECKS_PER_PERIOD = 5;

export class Heartbeat {
  readonly #deps: HeartbeatDependencies;
  readonly #silentChecksMax: number;
  readonly #pingTimeoutChecks: number;
  readonly #checkMs: number;
  #timer: NodeJS.Timeout | undefined;
  /**
   * The setInterval() that created the timer. If an application's test had faked it, the timer never fires after the
   * real one is restored.
   */
  #timerFunction: unknown;
  #bytesRead = 0;
  /** Number of consecutive liveness checks that found no new data. */
  #silentChecks = 0;
  #isPingPending = false;
  #idleSinceMs: number = performance.now();

  constructor(deps: HeartbeatDependencies, { keepAliveMs, keepAliveTimeoutMs }: Settings) {
    this.#deps = deps;
    this.#checkMs = Math.min(keepAliveMs, keepAliveTimeoutMs) / CHECKS_PER_PERIOD;
    this.#silentChecksMax = Math.ceil(keepAliveMs / this.#checkMs);
    this.#pingTimeoutChecks = Math.ceil(keepAliveTimeoutMs / this.#checkMs);
  }

  /**
   * Monitors the connection until a check finds it idle, so that calls in quick succession share one timer. After a
   * long idle period, pings immediately to detect a dropped connection.
   */
  start(): void {
    if (this.#timer !== undefined && this.#timerFunction === setInterval) return;
    clearInterval(this.#timer);
    this.#timerFunction = setInterval;
    this.#bytesRead = this.#deps.bytesRead();
    this.#silentChecks = 0;
    this.#isPingPending = false;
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
    if (!this.#deps.isBusy()) return this.stop();

    const bytesRead = this.#deps.bytesRead();
    if (bytesRead !== this.#bytesRead) {
      this.#bytesRead = bytesRead;
      this.#silentChecks = 0;
      this.#isPingPending = false;
      return;
    }

    this.#silentChecks += 1;
    if (!this.#isPingPending) {
      if (this.#silentChecks >= this.#silentChecksMax) this.#ping();
    } else if (this.#silentChecks >= this.#pingTimeoutChecks) {
      this.#deps.giveUp();
    }
  }

  #ping(): void {
    this.#isPingPending = true;
    this.#silentChecks = 0;
    this.#deps.ping();
  }
}
