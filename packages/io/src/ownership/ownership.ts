/**
 * Keeps a member's data directory locked. It uses a lock file, because on shared storage a kernel lock cannot keep
 * other machines out.
 *
 * The member renews the file periodically. Another process may take over the directory only after `takeoverTimeoutMs`
 * without a renewal (takeover.ts), so each renewal guarantees ownership for a while. After a long pause, such as a
 * suspended machine, the member must confirm that it still owns the directory before doing anything else:
 *
 *     renewed ---- safe: half of the timeout ----> may be lost -- confirm() --> renewed: continues
 *                                                                           --> the lock file is gone: halts
 */
import type { Clock } from '../interfaces/clock.js';
import { DiskError } from '../interfaces/disk.js';
import type { EventLoop, Timer } from '../interfaces/event-loop.js';

export interface Ownership {
  /**
   * True if another process may have taken over the data directory. This is assumed once the lock file has not been
   * renewed for half of `takeoverTimeoutMs`.
   */
  readonly mayBeLost: boolean;
  /**
   * Renews the lock file. Reports an error if another process has taken over the data directory, or if ownership cannot
   * be checked.
   */
  confirm(done: (error: DiskError | undefined) => void): void;
}

export interface OwnershipOptions {
  readonly clock: Clock;
  readonly loop: Pick<EventLoop, 'timer'>;
  /** Another process may take over the data directory if the lock file is not renewed for this many milliseconds. */
  readonly takeoverTimeoutMs: number;
  /**
   * Touches the lock file to show that this process is alive. Fails with `not-found` if another process has revoked the
   * lock.
   */
  readonly renew: (done: (error: DiskError | undefined) => void) => void;
  /** Called once if another process takes over the data directory. */
  readonly lost: (error: DiskError) => void;
}

/**
 * Lock file renewals per `takeoverTimeoutMs`. The member keeps the data directory even if several renewals fail or are
 * late.
 */
const RENEWALS_PER_TIMEOUT = 10;

export class LockRenewer implements Ownership {
  readonly #options: OwnershipOptions;
  readonly #timer: Timer;
  #renewedMs: number;
  #lostError: DiskError | undefined;
  #isReleased = false;

  /** `renewedMs` is the clock time at which the lock file was created. */
  constructor(options: OwnershipOptions, renewedMs: number = options.clock.nowMs()) {
    this.#options = options;
    this.#renewedMs = renewedMs;
    this.#timer = options.loop.timer(() => this.confirm(() => this.#renewLater()));
    this.#renewLater();
  }

  get mayBeLost(): boolean {
    const { clock, takeoverTimeoutMs } = this.#options;
    return this.#lostError !== undefined || clock.nowMs() - this.#renewedMs > takeoverTimeoutMs / 2;
  }

  confirm(done: (error: DiskError | undefined) => void): void {
    if (this.#lostError !== undefined || this.#isReleased) {
      done(this.#lostError);
      return;
    }
    const startedMs = this.#options.clock.nowMs();
    this.#options.renew((error) => {
      if (error === undefined) this.#renewedMs = startedMs;
      else if (error.code === 'not-found' && !this.#isReleased) this.#onLockLost();
      done(this.#lostError ?? error);
    });
  }

  release(): void {
    this.#isReleased = true;
    this.#timer.stop();
  }

  #renewLater(): void {
    if (!this.#isReleased && this.#lostError === undefined) {
      this.#timer.start(this.#options.takeoverTimeoutMs / RENEWALS_PER_TIMEOUT);
    }
  }

  #onLockLost(): void {
    if (this.#lostError !== undefined) return;
    const detail =
      'this member has lost the directory lock: the lock file is gone, so another process may be using the directory';
    this.#lostError = new DiskError('denied', 'lock', 'the data directory', detail);
    this.#options.lost(this.#lostError);
  }
}
