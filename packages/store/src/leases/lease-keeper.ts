/**
 * Keeps this process's leases alive by renewing each after a third of its TTL. Every backend wraps its lease requests
 * in this class.
 *
 * Each lease has an abort signal that fires before the store can expire the lease. The signal's deadline is just under
 * one TTL, counted from when the last successful grant or renewal request was sent. A timer alone would fire late after
 * a process pause, so reading `signal.aborted` also checks the deadline.
 */

import { machineUptimeMs, suspendAwareNow } from '@quorate/runtime/suspend-aware-clock';
import type { CallOptions } from '../arguments/call-options.js';
import type { GrantCall, GrantedLease, LeaseBackend, TimeToLive } from '../backend/backend.js';
import type { Clock } from '../common/clock.js';
import { StoreError } from '../common/errors.js';
import { checkOnRead } from '../common/signals.js';

/** A lease is renewed 3 times per TTL. A failed renewal is retried after 1/20 of the TTL. */
const RENEWALS_PER_TTL = 3;
const RETRIES_PER_TTL = 20;
/**
 * This process treats a lease as valid for only this fraction of its TTL. The rest is a margin for clock drift between
 * this process and the leader.
 */
const VALID_TTL_FRACTION = 0.99;
/** Milliseconds between two checks for leases that have expired while the machine was suspended. */
const SLEEP_CHECK_MS = 1_000;

/** The reasons for which a lease is lost, with their messages. */
const LOSS_MESSAGES = {
  expired: 'the lease was not renewed within its time to live',
  missing: 'the store no longer has the lease',
} as const;

type LossReason = keyof typeof LOSS_MESSAGES;

type GrantResult = Pick<GrantedLease, 'id' | 'ttlSeconds'>;

/** The lease requests that a backend provides. */
export interface LeaseCalls extends Omit<LeaseBackend, 'grant'> {
  /**
   * Grants a lease. May call `onSend` before each attempt, so that the time spent connecting does not count against the
   * lease.
   */
  grant(ttlSeconds: number, id: bigint, call: GrantCall, onSend: () => void): Promise<GrantResult>;
  /** Renews a lease in the background, and may give up after `timeoutMs`. Default: keepAliveOnce(). */
  renew?(id: bigint, timeoutMs: number): Promise<number>;
  /** Called when no lease is left to renew. */
  idle?(): void;
  /** Whether the store may keep running while this machine is suspended. Default: suspends are ignored. @internal */
  readonly isElsewhere?: (() => boolean) | undefined;
  /** Makes the abort reason of a lost lease. Default: a StoreError `lock-lost`. */
  lossOf?(this: void, loss: LossReason, options: ErrorOptions): StoreError;
}

/** One lease of this process. Times are those of the keeper's clock. */
interface TrackedLease {
  readonly id: bigint;
  readonly ttlMs: number;
  readonly lost: AbortController;
  endsMs: number;
  /** Time at which the grant or the last successful renewal was requested. */
  requestedMs: number;
  /** Error of the last renewal, if it failed. */
  problem: unknown;
  stopEndTimer?: () => void;
  stopRenewalTimer?: () => void;
}

export class LeaseKeeper implements LeaseBackend {
  readonly #clock: Pick<Clock, 'nowMs' | 'after'>;
  readonly #givenClock: Clock;
  readonly #calls: LeaseCalls;
  readonly #leases = new Map<bigint, TrackedLease>();
  readonly #renewing = new Set<TrackedLease>();
  /** A time before which no lease expires. */
  #earliestExpiryMs = Infinity;
  #isClosed = false;
  #stopSleepTimer: (() => void) | undefined;

  constructor(clock: Clock, calls: LeaseCalls) {
    const { isElsewhere } = calls;
    this.#clock = isElsewhere
      ? { nowMs: suspendAwareNow(clock, isElsewhere, machineUptimeMs), after: (...given) => clock.after(...given) }
      : clock;
    this.#givenClock = clock;
    this.#calls = calls;
  }

  async grant(ttlSeconds: number, options: Parameters<LeaseBackend['grant']>[1]): Promise<GrantedLease> {
    let requestedMs = this.#clock.nowMs();
    const granted = await this.#calls.grant(ttlSeconds, options.id, options, () => {
      requestedMs = this.#clock.nowMs();
    });

    const lease = this.#track(granted, requestedMs);
    if (options.keepAlive) this.#startRenewing(lease);

    const { signal } = lease.lost;
    return {
      id: lease.id,
      ttlSeconds: granted.ttlSeconds,
      signal,
      stopKeepAlive: () => this.#stopRenewing(lease),
      resumeKeepAlive: () => this.#clock.nowMs() < nextRenewalMs(lease) && this.#startRenewing(lease),
    };
  }

  /**
   * Revokes a lease without aborting its signal. If the request fails, the signal is aborted when the lease expires.
   */
  async revoke(id: bigint, call: CallOptions): Promise<void> {
    const lease = this.#leases.get(id);
    if (lease !== undefined) this.#stopRenewing(lease);
    try {
      await this.#calls.revoke(id, call);
      this.#forget(lease);
    } catch (error) {
      if (error instanceof StoreError && error.code === 'lease-not-found') this.#forget(lease);
      throw error;
    }
  }

  async timeToLive(id: bigint, options: CallOptions & { readonly keys: boolean }): Promise<TimeToLive> {
    const [lease, requestedMs] = [this.#leases.get(id), this.#clock.nowMs()];
    const found = await this.#calls.timeToLive(id, options);
    // Another process may have renewed the lease.
    if (lease !== undefined && found.remainingSeconds > 0) {
      this.#updateExpiry(lease, requestedMs, found.remainingSeconds);
    }
    return found;
  }

  list(call: CallOptions): Promise<readonly bigint[]> {
    return this.#calls.list(call);
  }

  async keepAliveOnce(id: bigint, call: CallOptions): Promise<number> {
    const [lease, requestedMs] = [this.#leases.get(id), this.#clock.nowMs()];
    const seconds = await this.#calls.keepAliveOnce(id, call);
    if (lease !== undefined) this.#updateExpiry(lease, requestedMs, seconds);
    return seconds;
  }

  /** Aborts the signal of each expired lease, without waiting for its timer. */
  endExpired(): void {
    if (this.#earliestExpiryMs === Infinity || this.#clock.nowMs() < this.#earliestExpiryMs) return;
    let firstEndMs = Infinity;
    for (const lease of this.#leases.values()) {
      this.#checkExpiry(lease);
      if (this.#has(lease)) firstEndMs = Math.min(firstEndMs, lease.endsMs);
    }
    this.#earliestExpiryMs = firstEndMs;
  }

  /** Stops all renewals. Each lease's abort signal still fires when that lease ends, with `cause` if given. */
  close(cause?: unknown): void {
    this.#isClosed = true;
    // The timers move to a keeper without a backend. Here they would keep the closed store in memory until they fire.
    const heir = new LeaseKeeper(this.#givenClock, withoutBackend(this.#calls));
    for (const lease of this.#leases.values()) {
      this.#forget(lease);
      const { id, ttlMs, lost, requestedMs, problem = cause } = lease;
      const endsMs = heir.#clock.nowMs() + (lease.endsMs - this.#clock.nowMs());
      heir.#watch({ id, ttlMs, lost, requestedMs, problem, endsMs });
    }
  }

  #track({ id, ttlSeconds }: GrantResult, requestedMs: number): TrackedLease {
    const older = this.#leases.get(id);
    if (older !== undefined) this.#abortAsLost(older, 'missing');
    const ttlMs = ttlSeconds * 1000;
    const endsMs = requestedMs + ttlMs * VALID_TTL_FRACTION;
    return this.#watch({ id, ttlMs, lost: new AbortController(), endsMs, requestedMs, problem: undefined });
  }

  #watch(lease: TrackedLease): TrackedLease {
    this.#leases.set(lease.id, lease);
    checkOnRead(lease.lost.signal, () => this.#checkExpiry(lease));
    this.#earliestExpiryMs = Math.min(this.#earliestExpiryMs, lease.endsMs);
    this.#scheduleExpiryCheck(lease);
    this.#scheduleSuspendCheck();
    return lease;
  }

  #has(lease: TrackedLease): boolean {
    return this.#leases.get(lease.id) === lease;
  }

  #startRenewing(lease: TrackedLease): boolean {
    if (this.#isClosed || !this.#has(lease)) return false;
    this.#renewing.add(lease);
    this.#renewAt(lease, nextRenewalMs(lease));
    return true;
  }

  #renewAt(lease: TrackedLease, dueMs: number): void {
    lease.stopRenewalTimer?.();
    const delayMs = Math.max(0, dueMs - this.#clock.nowMs());
    lease.stopRenewalTimer = this.#clock.after(delayMs, () => void this.#renew(lease));
  }

  async #renew(lease: TrackedLease): Promise<void> {
    // A lease that ended while this process was paused must not be renewed.
    this.#checkExpiry(lease);
    if (!this.#renewing.has(lease)) return;

    const requestedMs = this.#clock.nowMs();
    const intervalMs = lease.ttlMs / RENEWALS_PER_TTL;
    let dueMs: number;
    try {
      const seconds = await (this.#calls.renew?.(lease.id, intervalMs) ?? this.#calls.keepAliveOnce(lease.id, {}));
      // If this process revoked the lease during the renewal, do not report the lease as lost.
      if (seconds > 0 || this.#renewing.has(lease)) this.#updateExpiry(lease, requestedMs, seconds);
      lease.requestedMs = requestedMs;
      dueMs = nextRenewalMs(lease);
    } catch (error) {
      // The renewal failed, perhaps for lack of a leader. Retry at short intervals until the lease expires.
      lease.problem = error;
      dueMs = this.#clock.nowMs() + lease.ttlMs / RETRIES_PER_TTL;
    }

    if (this.#renewing.has(lease)) this.#renewAt(lease, dueMs);
  }

  /** Updates the lease's expiry from the remaining `seconds` in the response to a request sent at `requestedMs`. */
  #updateExpiry(lease: TrackedLease, requestedMs: number, seconds: number): void {
    lease.problem = undefined;
    if (seconds <= 0) this.#abortAsLost(lease, 'missing');
    else lease.endsMs = Math.max(lease.endsMs, requestedMs + seconds * 1000 * VALID_TTL_FRACTION);
  }

  #stopRenewing(lease: TrackedLease): void {
    lease.stopRenewalTimer?.();
    if (this.#renewing.delete(lease) && this.#renewing.size === 0) this.#calls.idle?.();
  }

  #scheduleExpiryCheck(lease: TrackedLease): void {
    const check = (): void => {
      this.#checkExpiry(lease);
      if (this.#has(lease)) this.#scheduleExpiryCheck(lease);
    };
    lease.stopEndTimer = this.#clock.after(Math.max(0, lease.endsMs - this.#clock.nowMs()), check, true);
  }

  /**
   * Polls for expired leases. Timers stop while Linux is suspended, so a lease's own timers may fire long after the
   * machine wakes.
   */
  #scheduleSuspendCheck(): void {
    if (this.#calls.isElsewhere === undefined || this.#leases.size === 0) return;
    const check = (): void => {
      this.#stopSleepTimer = undefined;
      this.endExpired();
      this.#scheduleSuspendCheck();
    };
    this.#stopSleepTimer ??= this.#clock.after(SLEEP_CHECK_MS, check, true);
  }

  #checkExpiry(lease: TrackedLease): void {
    if (this.#clock.nowMs() >= lease.endsMs) this.#abortAsLost(lease, 'expired');
  }

  #forget(lease: TrackedLease | undefined): void {
    if (lease === undefined || !this.#has(lease)) return;
    this.#leases.delete(lease.id);
    lease.stopEndTimer?.();
    if (this.#leases.size === 0) {
      this.#stopSleepTimer?.();
      this.#stopSleepTimer = undefined;
    }
    this.#stopRenewing(lease);
  }

  #abortAsLost(lease: TrackedLease, loss: LossReason): void {
    if (!this.#has(lease)) return;
    this.#forget(lease);
    const options = lease.problem === undefined ? {} : { cause: lease.problem };
    lease.lost.abort(
      this.#calls.lossOf?.(loss, options) ?? new StoreError('lock-lost', 'rejected', LOSS_MESSAGES[loss], options),
    );
  }
}

/** Returns the calls of a keeper that only waits for its leases to end. */
function withoutBackend({ lossOf, isElsewhere }: LeaseCalls): LeaseCalls {
  return { lossOf, isElsewhere: isElsewhere?.() === true ? () => true : undefined } as LeaseCalls;
}

/** Returns the time of a lease's next regular renewal. */
function nextRenewalMs({ requestedMs, ttlMs }: TrackedLease): number {
  return requestedMs + ttlMs / RENEWALS_PER_TTL;
}
