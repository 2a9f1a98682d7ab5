/**
 * Throttles failed logins. After repeated failures for one user from one address, that user must wait before trying
 * again from that address. The wait doubles with each further failure, up to WAIT_MS_MAX.
 *
 * After many failures from one address, every login from that address is delayed. Such logins are only delayed and not
 * rejected, because other users may share the address.
 *
 * Failures never lock a user out from all addresses. If they did, an attacker could lock out the administrator.
 */

import { createHash } from 'node:crypto';
import { backoffMs } from '@quorate/common/backoff';

/** Backoff starts after this many failed logins by one user from one address. */
const USER_FAILURES_ALLOWED = 5;
const WAIT_MS_MIN = 1_000;
const WAIT_MS_MAX = 5 * 60_000;
/** Failed logins allowed per address before all logins from that address are delayed. */
const ADDRESS_FAILURES_ALLOWED = 20;
const PAUSE_MS = 1_000;
/** The failure count resets after this long without a failed login. */
const FORGOTTEN_AFTER_MS = 15 * 60_000;
const ENTRIES_MAX = 10_000;

interface Failures {
  readonly count: number;
  readonly lastMs: number;
}

/** The key holds a digest, because anyone can send a name of any length, and the key stays in memory. */
function keyOf(user: string, host: string): string {
  return `${host} ${createHash('sha256').update(user).digest('base64')}`;
}

export class FailedLogins {
  readonly #failures = new Map<string, Failures>();
  readonly #nowMs: () => number;

  constructor(nowMs: () => number = () => Date.now()) {
    this.#nowMs = nowMs;
  }

  /** Milliseconds until the user may retry from this host, or 0 if there is no wait. */
  waitMs(user: string, host: string): number {
    // Fast path: every request with a cached password gets here, and most members have seen no failed login.
    const failures = this.#failures.size === 0 ? undefined : this.#failures.get(keyOf(user, host));
    if (failures === undefined || failures.count < USER_FAILURES_ALLOWED) return 0;
    const waitMs = backoffMs(failures.count - USER_FAILURES_ALLOWED, WAIT_MS_MIN, WAIT_MS_MAX);
    return Math.max(0, failures.lastMs + waitMs - this.#nowMs());
  }

  /** Milliseconds to wait before verifying a password from this host. */
  pauseMs(host: string): number {
    const failures = this.#failures.get(host);
    const isRecent = failures !== undefined && this.#nowMs() - failures.lastMs <= FORGOTTEN_AFTER_MS;
    return isRecent && failures.count >= ADDRESS_FAILURES_ALLOWED ? PAUSE_MS : 0;
  }

  recordFailure(user: string, host: string): void {
    this.#count(keyOf(user, host));
    this.#count(host);
  }

  recordSuccess(user: string, host: string): void {
    this.#failures.delete(keyOf(user, host));
  }

  #count(key: string): void {
    const lastMs = this.#nowMs();
    const before = this.#failures.get(key);
    const count = before === undefined || lastMs - before.lastMs > FORGOTTEN_AFTER_MS ? 1 : before.count + 1;
    this.#failures.delete(key);
    if (this.#failures.size >= ENTRIES_MAX) {
      const [oldest = key] = this.#failures.keys();
      this.#failures.delete(oldest);
    }
    this.#failures.set(key, { count, lastMs });
  }
}
