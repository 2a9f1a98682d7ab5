/**
 * Limits the request rate per user and per address. A caller may send a burst of up to one second's worth of requests.
 *
 * The limiter keeps one timestamp per caller, and moves it forward by 1/rate seconds for every accepted request. It
 * rejects a request that would move the timestamp more than a second ahead of the clock.
 */
import type { AuthConfig } from '../config/auth-settings.js';
import type { Callers, PresentedCredentials } from './callers.js';
import { hostOf } from './password-checks.js';

export interface RequestLimitsOptions {
  /** Maximum number of requests per second, or undefined for no limit. */
  readonly perUser: number | undefined;
  readonly perAddress: number | undefined;
}

export function ratesOf(config: AuthConfig): RequestLimitsOptions {
  return { perUser: config.userRequestsPerSecond, perAddress: config.addressRequestsPerSecond };
}

const SECOND_MS = 1000;
/** Tolerance for floating-point errors, which could otherwise reject the last request of a burst. */
const ROUNDING_MS = 0.001;
/** Maximum number of callers tracked. */
const CALLERS_MAX = 10_000;

class RateLimiter {
  readonly #intervalMs: number;
  readonly #busyUntilMs = new Map<string, number>();

  constructor(perSecond: number) {
    this.#intervalMs = SECOND_MS / perSecond;
  }

  /** Milliseconds until the caller may send another request, or 0 if there is no wait. */
  waitMs(caller: string, nowMs: number): number {
    const busyMs = (this.#busyUntilMs.get(caller) ?? 0) - nowMs;
    const waitMs = busyMs + this.#intervalMs - SECOND_MS;
    return waitMs < ROUNDING_MS ? 0 : waitMs;
  }

  count(caller: string, nowMs: number): void {
    const busyUntilMs = this.#busyUntilMs.get(caller) ?? 0;
    this.#busyUntilMs.delete(caller);
    if (this.#busyUntilMs.size >= CALLERS_MAX) {
      const [oldest = ''] = this.#busyUntilMs.keys();
      this.#busyUntilMs.delete(oldest);
    }
    this.#busyUntilMs.set(caller, Math.max(busyUntilMs, nowMs) + this.#intervalMs);
  }
}

export class RequestLimits {
  /** Number of requests rejected since startup, by type of limit. */
  readonly refused = { user: 0, address: 0 };
  /** True while there is no limit, so that requests can take their fast paths. */
  isOff = true;
  readonly #callers: Callers;
  #users: RateLimiter | undefined;
  #addresses: RateLimiter | undefined;
  readonly #nowMs: () => number;

  constructor(callers: Callers, options: RequestLimitsOptions, nowMs = (): number => performance.now()) {
    this.#callers = callers;
    this.#nowMs = nowMs;
    this.configure(options);
    callers.countRequest = (user) => this.#countFor(user);
  }

  /** Replaces the limits. Every caller begins with a full burst again. */
  configure({ perUser, perAddress }: RequestLimitsOptions): void {
    this.isOff = perUser === undefined && perAddress === undefined;
    this.#users = perUser === undefined ? undefined : new RateLimiter(perUser);
    this.#addresses = perAddress === undefined ? undefined : new RateLimiter(perAddress);
  }

  /**
   * If the rate limits allow the request, counts it and returns undefined. Otherwise returns the milliseconds until the
   * caller may try again. Pass the client's address as host:port.
   */
  refuseFor(credentials: PresentedCredentials, address: string): number | undefined {
    if (this.isOff) return undefined;

    const nowMs = this.#nowMs();
    const host = hostOf(address);
    const caller =
      this.#users && this.#callers.isAuthEnabled ? this.#callers.identify(credentials, address) : undefined;
    // Count a request against a user only after the password is verified. Otherwise anyone could exhaust that user's
    // limit.
    const user = typeof caller === 'object' ? caller.user : undefined;

    const ofAddressMs = this.#addresses?.waitMs(host, nowMs) ?? 0;
    const ofUserMs = user === undefined ? 0 : (this.#users?.waitMs(user, nowMs) ?? 0);
    if (ofAddressMs > 0) this.refused.address += 1;
    else if (ofUserMs > 0) this.refused.user += 1;
    else {
      this.#addresses?.count(host, nowMs);
      if (user !== undefined) this.#users?.count(user, nowMs);
      return undefined;
    }
    return Math.max(ofAddressMs, ofUserMs);
  }

  /** Like refuseFor(), for a request that has passed the limit of its address before its password was verified. */
  #countFor(user: string): number | undefined {
    const nowMs = this.#nowMs();
    const waitMs = this.#users?.waitMs(user, nowMs) ?? 0;
    if (waitMs > 0) this.refused.user += 1;
    else this.#users?.count(user, nowMs);
    return waitMs > 0 ? waitMs : undefined;
  }
}
