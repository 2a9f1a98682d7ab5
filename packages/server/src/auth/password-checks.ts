/**
 * Verifies passwords for every protocol: the throttle first, then the cache of right passwords, and last the hash.
 *
 * The cache must not let a guess avoid the throttle. So the passwords of one user from one address are checked one at a
 * time, and a cached password queues like any other. Requests with equal credentials share a queue entry and a hash.
 *
 * The same wrong password counts once, because its repetition is no guess. A program that still has an old password
 * would otherwise lock out the programs with the new one at its address.
 */
import { createHmac, randomBytes } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { PasswordsBusyError, verifyPassword } from '@quorate/io/passwords';
import type { AuthState } from '@quorate/state-machine';
import { FailedLogins } from './failed-logins.js';
import { TokenMap } from './token-map.js';

/** A failed login. `refused` means that the user is unknown or the password is wrong. */
export type RefusedLogin =
  | { readonly outcome: 'refused' }
  | { readonly outcome: 'disabled' }
  | { readonly outcome: 'wait'; readonly waitMs: number };
export type PasswordVerdict = { readonly outcome: 'ok' } | RefusedLogin;

export interface LoginAttempt {
  readonly user: string;
  readonly password: string;
  /** The client's host:port. */
  readonly address: string;
  /** Returns false once the client has stopped waiting. */
  readonly isWanted?: (() => boolean) | undefined;
}

/** One entry in the wait queue of a user and host: the concurrent attempts that have the same password. */
class AttemptGroup {
  readonly digest: string;
  attempts = 0;
  /**
   * Resolves when the previous group in the queue ends. Each group thus wakes only its successor, however long the
   * queue is.
   */
  previousEnded: Promise<void> | undefined;
  end: () => void = () => {};
  readonly #ended = new Promise<void>((resolve) => {
    this.end = resolve;
  });

  constructor(digest: string, last: AttemptGroup | undefined) {
    this.digest = digest;
    this.previousEnded = last === undefined ? undefined : last.#ended;
  }
}

interface PendingHash {
  readonly isRight: Promise<boolean>;
  /** One function for each attempt that shares the hash. The hash is skipped if all return false. */
  readonly isWantedChecks: (() => boolean)[];
}

const SALT_BYTES = 32;
/**
 * Memory limit for all login attempts in progress. Above it, only hosts below SMALL_HOST_BYTES_MAX are accepted. An
 * attempt keeps its memory even after its client disconnects.
 */
const HELD_BYTES_MAX = 8 * 1024 * 1024;
const SMALL_HOST_BYTES_MAX = 64 * 1024;
const ATTEMPT_BYTES = 1024;

export function hostOf(address: string): string {
  return address.slice(0, address.lastIndexOf(':'));
}

export class PasswordChecks {
  readonly #auth: () => AuthState;
  readonly #failures = new FailedLogins();
  /** The wrong passwords that peek() has seen. They are counted apart, because verify() may count them too. */
  readonly #peekFailures = new FailedLogins();
  #lastPeekedDigest = '';
  /** The wrong passwords that have been refused and counted, keyed by #guessKey(). */
  readonly #wrongGuesses = new TokenMap<true>();
  /** The digest of each user's right password, and the stored hash that it has matched. */
  readonly #verifiedPasswords = new Map<string, { readonly digest: string; readonly hash: string | undefined }>();
  /** The last group in the wait queue of each host and user. */
  readonly #queueTails = new Map<string, AttemptGroup>();
  readonly #pendingHashes = new Map<string, PendingHash>();
  readonly #heldByHost = new Map<string, number>();
  #heldBytes = 0;
  readonly #salt = randomBytes(SALT_BYTES);

  constructor(auth: () => AuthState) {
    this.#auth = auth;
  }

  /**
   * Whether the password is cached. With an `address`, the result is false whenever a wrong password from there would
   * have to wait.
   */
  isCached(user: string, password: string, address: string | undefined): boolean {
    if (address === undefined) return this.#cachedDigest(user) === this.#digest(user, password);
    const host = hostOf(address);
    const group = this.#queueTails.get(`${host} ${user}`);
    const isFirst =
      group === undefined || (group.previousEnded === undefined && group.digest === this.#cachedDigest(user));
    return this.peek(user, password, host) && isFirst;
  }

  /**
   * Whether the password is cached, for a request that may never reach verify(). The client can learn the result, so a
   * few wrong passwords make it false for every password of that user from that host.
   */
  peek(user: string, password: string, host: string): boolean {
    const right = this.#cachedDigest(user);
    if (right === undefined || this.#peekFailures.waitMs(user, host) + this.#failures.waitMs(user, host) > 0) {
      return false;
    }
    const digest = this.#digest(user, password);
    if (digest === right) return true;
    if (digest !== this.#lastPeekedDigest && !this.#wrongGuesses.get(this.#guessKey(user, host, digest))) {
      this.#peekFailures.recordFailure(user, host);
    }
    this.#lastPeekedDigest = digest;
    return false;
  }

  /**
   * Forgets the failures of a user at an address. Use of a cached password does not, or a busy client would keep
   * resetting the throttle for an attacker at the same address.
   */
  resetFailures(user: string, address: string): void {
    this.#failures.recordSuccess(user, hostOf(address));
    this.#peekFailures.recordSuccess(user, hostOf(address));
  }

  /** May reject with a PasswordsBusyError. */
  async verify(attempt: LoginAttempt): Promise<PasswordVerdict> {
    const host = hostOf(attempt.address);
    const bytes = ATTEMPT_BYTES + 2 * (attempt.user.length + attempt.password.length);
    if (this.#heldBytes + bytes > HELD_BYTES_MAX && (this.#heldByHost.get(host) ?? 0) + bytes > SMALL_HOST_BYTES_MAX) {
      throw new PasswordsBusyError('too many passwords are waiting to be checked, try again in a few seconds');
    }
    this.#chargeMemory(host, bytes);
    try {
      return await this.#verifyInOrder(attempt, `${host} ${attempt.user}`);
    } finally {
      this.#chargeMemory(host, -bytes);
    }
  }

  #chargeMemory(host: string, bytes: number): void {
    const held = (this.#heldByHost.get(host) ?? 0) + bytes;
    this.#heldBytes += bytes;
    if (held === 0) this.#heldByHost.delete(host);
    else this.#heldByHost.set(host, held);
  }

  async #verifyInOrder(attempt: LoginAttempt, key: string): Promise<PasswordVerdict> {
    const digest = this.#digest(attempt.user, attempt.password);
    const last = this.#queueTails.get(key);
    const group = last?.digest === digest ? last : new AttemptGroup(digest, last);
    this.#queueTails.set(key, group);
    group.attempts += 1;

    try {
      if (group.previousEnded !== undefined) await group.previousEnded;
      group.previousEnded = undefined;
      return await this.#checkPassword(attempt, digest);
    } finally {
      group.attempts -= 1;
      if (group.attempts === 0 && this.#queueTails.get(key) === group) this.#queueTails.delete(key);
      if (group.attempts === 0) group.end();
    }
  }

  async #checkPassword({ user, password, address, isWanted }: LoginAttempt, digest: string): Promise<PasswordVerdict> {
    const host = hostOf(address);
    let waitMs = 0;
    const isThrottled = (): boolean => {
      waitMs ||= this.#failures.waitMs(user, host);
      return waitMs > 0;
    };

    if (isThrottled()) return { outcome: 'wait', waitMs };
    if (this.#auth().isEnabled && this.#wrongGuesses.get(this.#guessKey(user, host, digest))) {
      return { outcome: 'refused' };
    }

    const pauseMs = this.#cachedDigest(user) === digest ? 0 : this.#failures.pauseMs(host);
    // Attempts of disconnected clients must not delay the queue.
    if (pauseMs > 0 && isWanted?.() === false) throw new PasswordsBusyError('the caller cancelled the request');
    if (pauseMs > 0) await delay(pauseMs);

    for (;;) {
      const { isEnabled, users } = this.#auth();
      if (!isEnabled) return { outcome: 'disabled' };
      if (isThrottled()) return { outcome: 'wait', waitMs };
      if (this.#cachedDigest(user) === digest) return { outcome: 'ok' };

      const hash = users.get(user)?.passwordHash;
      const shouldHash = (): boolean => !isThrottled() && isWanted?.() !== false;
      const isRight = await this.#hash(password, digest, hash, host, shouldHash).catch((error: unknown) => {
        if (isThrottled()) return false;
        // Count a failure although the hash did not run. The correct password is cached and needs no hash, so the error
        // reveals a wrong guess.
        if ((this.#cachedDigest(user) ?? digest) !== digest) this.#failures.recordFailure(user, host);
        throw error;
      });

      if (isThrottled()) return { outcome: 'wait', waitMs };
      // The user's password may have been changed during the hash.
      if (this.#auth().users.get(user)?.passwordHash !== hash) continue;

      if (isRight) {
        this.#failures.recordSuccess(user, host);
        this.#remember(user, digest, hash);
      } else this.#countOnce(user, host, digest);
      return { outcome: isRight ? 'ok' : 'refused' };
    }
  }

  #countOnce(user: string, host: string, digest: string): void {
    const guess = this.#guessKey(user, host, digest);
    if (!this.#wrongGuesses.get(guess)) this.#failures.recordFailure(user, host);
    this.#wrongGuesses.set(guess, true);
  }

  /**
   * Returns the cache key of a wrong password. It includes the stored hash, because a password change can make the
   * guess correct.
   */
  #guessKey(user: string, host: string, digest: string): string {
    return `${host} ${digest} ${this.#auth().users.get(user)?.passwordHash}`;
  }

  #hash(
    password: string,
    digest: string,
    hash: string | undefined,
    host: string,
    isWanted: () => boolean,
  ): Promise<boolean> {
    const key = `${digest} ${hash}`;
    const running = this.#pendingHashes.get(key);
    running?.isWantedChecks.push(isWanted);
    if (running !== undefined) return running.isRight;

    const isWantedChecks = [isWanted];
    const shouldHash = (): boolean => isWantedChecks.some((one) => one());
    const isRight = verifyPassword(password, hash, shouldHash, host).finally(() => this.#pendingHashes.delete(key));
    this.#pendingHashes.set(key, { isRight, isWantedChecks });
    return isRight;
  }

  #remember(user: string, digest: string, hash: string | undefined): void {
    const { users } = this.#auth();
    this.#verifiedPasswords.set(user, { digest, hash });
    if (this.#verifiedPasswords.size <= 2 * users.size) return;
    for (const name of this.#verifiedPasswords.keys()) if (!users.has(name)) this.#verifiedPasswords.delete(name);
  }

  #cachedDigest(user: string): string | undefined {
    const [known, stored] = [this.#verifiedPasswords.get(user), this.#auth().users.get(user)];
    return stored !== undefined && known?.hash === stored.passwordHash ? known?.digest : undefined;
  }

  /** Hashes credentials, so that the cache contains no plaintext passwords. */
  #digest(user: string, password: string): string {
    return createHmac('sha256', this.#salt).update(`${user.length} ${user}${password}`).digest('base64');
  }
}
