/**
 * Tracks when each of this client's leases expires, and aborts the lease's signal no later than that.
 *
 * A timer alone is not enough: after the process was busy or paused, Node.js may run other callbacks before the timer.
 * So the client also checks for expiry before sending a request, and whenever the signal's `aborted` property is read.
 */
import { GRPC_CODES } from '@quorate/proto';
import { DURATION_MAX_MS } from './arguments/client-options.js';
import { ClientError } from './common/errors.js';
import type { LeaseClock } from './transport/session.js';

export const LEASE_NOT_FOUND = 'etcdserver: requested lease not found';

interface Deadline {
  readonly lost: AbortController;
  /** Time of expiry, in milliseconds of performance.now(). */
  endsMs: number;
  /** Error of the last renewal, if it failed. */
  problem: unknown;
  /** Whether the lease has ended. Set just before the lease's abort signal fires. */
  isOver: boolean;
}

export class LeaseDeadlines implements LeaseClock {
  readonly #deadlines = new Map<bigint, Deadline>();
  /** Time of the earliest expiry. */
  #firstEndMs = Infinity;
  #timer: NodeJS.Timeout | undefined;
  #endedCount = 0;
  #hasLeases = false;
  #isClosed = false;

  get hasLeases(): boolean {
    return this.#hasLeases;
  }

  /** Tracks a newly granted lease and returns its signal. An older lease with the same ID is treated as lost. */
  begin(id: bigint, endsMs: number): AbortSignal {
    this.lose(id, LEASE_NOT_FOUND);
    this.#hasLeases = true;
    const lost = new AbortController();
    const deadline: Deadline = { lost, endsMs, problem: undefined, isOver: false };
    this.#deadlines.set(id, deadline);
    this.#expect(endsMs);
    return this.#punctual(deadline);
  }

  /** Extends a lease's expiry time. Ignores leases that this client does not track. */
  extend(id: bigint, endsMs: number): void {
    const deadline = this.#deadlines.get(id);
    if (deadline === undefined) return;
    deadline.endsMs = Math.max(deadline.endsMs, endsMs);
    deadline.problem = undefined;
  }

  /** Stores the error of a failed renewal. If the lease later expires, this error becomes the `cause` of the expiry error. */
  blame(id: bigint, problem: unknown): void {
    const deadline = this.#deadlines.get(id);
    if (deadline !== undefined) deadline.problem = problem;
  }

  has(id: bigint): boolean {
    return this.#deadlines.has(id);
  }

  lose(id: bigint, message: string): void {
    const deadline = this.#deadlines.get(id);
    if (deadline === undefined) return;
    this.#deadlines.delete(id);
    deadline.isOver = true;
    const details = deadline.problem === undefined ? {} : { cause: deadline.problem };
    deadline.lost.abort(new ClientError(GRPC_CODES.NOT_FOUND, 'rejected', message, details));
  }

  /** Removes a lease that was revoked, without aborting its signal. */
  forget(id: bigint): void {
    this.#deadlines.delete(id);
  }

  /** Aborts the signal of each expired lease. Returns the total number of leases that have expired so far. */
  endExpired(): number {
    const nowMs = performance.now();
    if (nowMs < this.#firstEndMs) return this.#endedCount;
    const ended: bigint[] = [];
    this.#firstEndMs = Infinity;
    for (const [id, deadline] of this.#deadlines) {
      if (deadline.endsMs <= nowMs) {
        deadline.isOver = true;
        ended.push(id);
      } else this.#firstEndMs = Math.min(this.#firstEndMs, deadline.endsMs);
    }
    this.#setTimer();
    // Update the count before aborting the signals, because an abort listener may re-enter this method by sending a request.
    this.#endedCount += ended.length;
    for (const id of ended) this.lose(id, 'the lease has not been renewed for its whole time to live');
    return this.#endedCount;
  }

  /** Unrefs the timer so that the process can exit. Signals are still aborted when their leases expire. */
  close(): void {
    this.#isClosed = true;
    this.#timer?.unref();
  }

  #expect(endsMs: number): void {
    if (endsMs >= this.#firstEndMs) return;
    this.#firstEndMs = endsMs;
    this.#setTimer();
  }

  #setTimer(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    if (this.#firstEndMs === Infinity) return;
    const waitMs = Math.min(Math.max(0, Math.ceil(this.#firstEndMs - performance.now())), DURATION_MAX_MS);
    this.#timer = setTimeout(() => {
      this.endExpired();
      // Set the timer again, because it may have fired before any lease expired. That happens if a timer fires slightly early, or if its
      // delay was capped at DURATION_MAX_MS.
      this.#setTimer();
    }, waitMs);
    if (this.#isClosed) this.#timer.unref();
  }

  /** Returns the lease's signal, patched so that reading `aborted` checks for expiry. */
  #punctual(deadline: Deadline): AbortSignal {
    const { signal } = deadline.lost;
    return Object.defineProperties(signal, {
      aborted: {
        configurable: true,
        get: () => {
          this.endExpired();
          return deadline.isOver;
        },
      },
      throwIfAborted: {
        configurable: true,
        value: () => {
          this.endExpired();
          AbortSignal.prototype.throwIfAborted.call(signal);
        },
      },
    });
  }
}
