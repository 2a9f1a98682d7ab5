/**
 * Keeps this process's leases alive by renewing each after a third of its TTL.
 *
 * Each lease has an abort signal that fires before the store can expire the lease. The signal's deadline is just under one TTL, counted
 * from when the last successful grant or renewal request was sent. A timer alone would fire late after a process pause, so reading
 * `signal.aborted` also checks the deadline.
 */
import type { Clock } from '../common/clock.js';
import { StoreError } from '../common/errors.js';
import { punctual } from '../common/signals.js';
import type { GrantedLease } from './backend.js';

/** A lease is renewed 3 times per TTL. A failed renewal is retried after 1/20 of the TTL. */
const RENEWALS_PER_TTL = 3;
const REPEATS_PER_TTL = 20;
/**
 * This process treats a lease as valid for only this fraction of its TTL. The rest is a margin for clock drift between this process and the
 * leader.
 */
const COUNTED = 0.99;

export interface LeaseTimes {
  readonly id: bigint;
  readonly ttlSeconds: number;
  /** Time at which the lease was requested. */
  readonly askedMs: number;
}

/** Renews a lease. Resolves with its new TTL in seconds, or 0 if the lease does not exist. */
export type Renew = (id: bigint) => Promise<number>;

export class LeaseKeeper {
  readonly #clock: Clock;
  readonly #renew: Renew;
  readonly #kept = new Map<bigint, KeptLease>();

  constructor(clock: Clock, renew: Renew) {
    this.#clock = clock;
    this.#renew = renew;
  }

  begin(times: LeaseTimes, keepAlive: boolean): GrantedLease {
    const lease = new KeptLease(times, this.#clock, this.#renew, () => this.#kept.delete(times.id));
    this.#kept.set(times.id, lease);
    if (keepAlive) lease.keepAlive();
    return lease;
  }

  /** Renews a lease once. `renew` resolves with the remaining TTL in seconds, or 0 if the lease has ended. */
  async renewOnce(id: bigint, renew: () => Promise<number>): Promise<number> {
    const askedMs = this.#clock.nowMs();
    const seconds = await renew();
    if (seconds > 0) this.#kept.get(id)?.extend(askedMs, seconds);
    return seconds;
  }

  stopKeepAlive(id: bigint): void {
    this.#kept.get(id)?.stopKeepAlive();
  }

  /** Stops tracking a lease that this process has revoked. The lease's signal is not aborted. */
  forget(id: bigint): void {
    this.#kept.get(id)?.forget();
  }

  /** Stops all renewals. Each lease's abort signal still fires when that lease ends. */
  close(): void {
    for (const lease of this.#kept.values()) lease.stopKeepAlive();
  }
}

class KeptLease implements GrantedLease {
  readonly id: bigint;
  readonly ttlSeconds: number;
  readonly signal: AbortSignal;
  readonly #clock: Clock;
  readonly #renew: Renew;
  readonly #ended: () => void;
  readonly #lost = new AbortController();
  #endsMs: number;
  #isOver = false;
  #stopTimer: () => void = () => {};
  #stopRenewal: () => void = () => {};

  constructor({ id, ttlSeconds, askedMs }: LeaseTimes, clock: Clock, renew: Renew, ended: () => void) {
    this.id = id;
    this.ttlSeconds = ttlSeconds;
    this.#clock = clock;
    this.#renew = renew;
    this.#ended = ended;
    this.#endsMs = askedMs + ttlSeconds * 1000 * COUNTED;
    this.signal = this.#lost.signal;
    punctual(this.signal, () => this.#checkTime());
    this.#watchTime();
  }

  keepAlive(): void {
    this.#renewAfter((this.ttlSeconds * 1000) / RENEWALS_PER_TTL);
  }

  stopKeepAlive(): void {
    this.#stopRenewal();
    this.#stopRenewal = () => {};
  }

  extend(askedMs: number, seconds: number): void {
    this.#endsMs = Math.max(this.#endsMs, askedMs + seconds * 1000 * COUNTED);
  }

  forget(): void {
    this.stopKeepAlive();
    this.#stopTimer();
    this.#isOver = true;
    this.#ended();
  }

  #renewAfter(delayMs: number): void {
    const stop = this.#clock.after(delayMs, () => void this.#renewOnce());
    this.#stopRenewal = stop;
  }

  async #renewOnce(): Promise<void> {
    let isStopped = false;
    this.#stopRenewal = () => {
      isStopped = true;
    };
    // A lease that ended while this process was paused must not be renewed.
    this.#checkTime();
    if (this.#isOver) return;
    const askedMs = this.#clock.nowMs();
    const ttlMs = this.ttlSeconds * 1000;
    let delayMs = ttlMs / RENEWALS_PER_TTL;
    try {
      const seconds = await this.#renew(this.id);
      if (seconds <= 0) this.#lose('the store no longer has the lease');
      else this.extend(askedMs, seconds);
    } catch {
      // The renewal failed, perhaps for lack of a leader. Retry at short intervals until the lease expires.
      delayMs = ttlMs / REPEATS_PER_TTL;
    }
    if (!isStopped && !this.#isOver) this.#renewAfter(delayMs);
  }

  #watchTime(): void {
    const check = (): void => {
      this.#checkTime();
      if (!this.#isOver) this.#watchTime();
    };
    this.#stopTimer = this.#clock.after(Math.max(0, this.#endsMs - this.#clock.nowMs()), check, true);
  }

  #checkTime(): void {
    if (!this.#isOver && this.#clock.nowMs() >= this.#endsMs)
      this.#lose('the lease was not renewed for its whole time');
  }

  #lose(message: string): void {
    if (this.#isOver) return;
    this.forget();
    this.#lost.abort(new StoreError('lock-lost', 'rejected', message));
  }
}
