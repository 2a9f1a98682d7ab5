/**
 * Finds out who is calling: by a token, by name and password, or by the name in a client certificate.
 *
 * Clients send user names as UTF-8. The store keeps them as latin1 strings, one character per byte.
 */
import { createHmac, randomBytes } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import type { Caller, ServedDoor, StoreRights } from '@quorate/replica';
import { hashPassword, isPassword } from '@quorate/replica/adapters/system/passwords';
import { ClientGate, type ClientGateOptions } from '@quorate/replica/core/requests/client-gate';
import { NO_AUTH } from '@quorate/store';
import { FailedLogins } from './failed-logins.js';
import { Jwt, type JwtOptions } from './jwt.js';
import { SignedTokens } from './signed-tokens.js';

export interface CallerOptions extends ClientGateOptions {
  /** Token lifetime in milliseconds, counted from the token's last use. */
  readonly tokenTtlMs: number;
  /** JWT configuration. If undefined, tokens are signed with the cluster's own key. */
  readonly jwt?: JwtOptions | undefined;
  /** Minimum length of a new password, in bytes. */
  readonly passwordBytesMin: number;
  /** Returns the cost with which a new password is hashed by bcrypt, for etcd's sake, or undefined for scrypt. */
  readonly bcryptCost?: (() => number | undefined) | undefined;
}

export const CALLER_DEFAULTS: CallerOptions = { tokenTtlMs: 60 * 60_000, passwordBytesMin: 8 };

/** Placeholder auth state, used until the member is open. */
export const NO_RIGHTS: StoreRights = { auth: NO_AUTH, refusalOf: () => undefined };

/** The credentials that a client presented. */
export interface Credentials {
  /** The `Authorization` header. It holds a bare token, a `Bearer` token, or `Basic` credentials (name and password). */
  readonly authorization: string | undefined;
  readonly certificateName: string | undefined;
}

/** A failed login. `refused` means that the user is unknown or the password is wrong. */
export type Refused =
  | { readonly outcome: 'refused' | 'disabled' }
  | { readonly outcome: 'wait'; readonly waitMs: number };
export type Verdict = { readonly outcome: 'ok' } | Refused;

export type Login = { readonly outcome: 'ok'; readonly token: string | undefined } | Refused;

const BEARER = /^bearer /i;
const BASIC = /^basic +/i;
/** Maximum size of the cache of verified credentials. */
const CHECKED_MAX = 10_000;
const SALT_BYTES = 32;

export function nameOf(text: string): string {
  return Buffer.from(text, 'utf8').toString('latin1');
}

export function textOf(name: string): string {
  return Buffer.from(name, 'latin1').toString('utf8');
}

/** Decodes a Basic header. Undefined if it is malformed. */
export function basicOf(authorization: string): { readonly name: string; readonly password: string } | undefined {
  const pair = Buffer.from(authorization.replace(BASIC, ''), 'base64').toString();
  const colon = pair.indexOf(':');
  return colon < 1 ? undefined : { name: pair.slice(0, colon), password: pair.slice(colon + 1) };
}

/** Leaves out the signature, which has more than one spelling. */
function signedPartOf(token: string): string {
  return token.slice(0, token.lastIndexOf('.'));
}

export class Callers {
  /** Returns true while the member gives way to a second cluster. The gates then admit no call for data. */
  isYielding: () => boolean = () => false;
  readonly #rights: () => StoreRights;
  readonly #options: CallerOptions;
  readonly #tokens: SignedTokens;
  readonly #jwt: Jwt | undefined;
  readonly #failures = new FailedLogins();
  /** Cache of verified Basic headers: maps a header's digest to its user and password revision. */
  readonly #checked = new Map<string, { readonly user: string; readonly passwordRevision: number }>();
  /** The signed parts of tokens whose users have logged out at this member. */
  readonly #loggedOut = new Set<string>();
  readonly #salt = randomBytes(SALT_BYTES);

  /** Tokens name the cluster that `clusterId` returns. Throws if the keys for JSON Web Tokens cannot be used. */
  constructor(rights: () => StoreRights, options: CallerOptions = CALLER_DEFAULTS, clusterId: () => number = () => 0) {
    this.#rights = rights;
    this.#options = options;
    this.#tokens = new SignedTokens(options.tokenTtlMs, clusterId);
    this.#jwt = options.jwt && new Jwt(options.jwt, clusterId);
  }

  get isNeeded(): boolean {
    return this.#rights().auth.isEnabled;
  }

  /** Returns the gate that callers pass before they are judged. Every protocol uses it. */
  gateOf(door: ServedDoor): ClientGate {
    return new ClientGate(door, { ...this.#options, isYielding: () => this.isYielding() });
  }

  hasUser(name: string): boolean {
    return this.#rights().auth.users.has(nameOf(name));
  }

  /**
   * Identifies the caller. The special results are:
   * - undefined: the caller is anonymous.
   * - `invalid`: the token is bad.
   * - `unchecked`: the password is not verified yet. Call check() with the same header, and then call identify() again.
   */
  identify({ authorization, certificateName }: Credentials): Caller | 'invalid' | 'unchecked' | undefined {
    if (authorization === undefined || authorization === '') {
      // A certificate without a name leaves the caller anonymous.
      return certificateName ? { user: nameOf(certificateName), revision: undefined } : undefined;
    }
    const { auth } = this.#rights();
    // Fast path: gRPC clients send a bare token, and searching for a space is cheaper than the two regular expressions.
    const hasScheme = authorization.includes(' ');
    if (hasScheme && BASIC.test(authorization)) {
      const known = this.#checked.get(this.#digest(authorization));
      const isPresent = known !== undefined && auth.users.get(known.user)?.passwordRevision === known.passwordRevision;
      return isPresent ? { ...known, revision: undefined } : 'unchecked';
    }
    const token = hasScheme ? authorization.replace(BEARER, '') : authorization;
    if (this.#loggedOut.size > 0 && this.#loggedOut.has(signedPartOf(token))) return 'invalid';
    if (this.#jwt !== undefined) {
      const claims = this.#jwt.read(token);
      return claims === undefined ? 'invalid' : { user: nameOf(claims.username), revision: claims.revision };
    }
    const user = this.#tokens.userOf(auth, token);
    if (user === undefined) return 'invalid';
    const { tokenKey, users } = auth;
    return { user, revision: undefined, passwordRevision: users.get(user)?.passwordRevision, tokenKey };
  }

  /** Whether a token is still valid. Unlike identify(), this check does not count as a use of the token. */
  isLive(authorization: string): boolean {
    const token = authorization.replace(BEARER, '');
    if (this.#loggedOut.has(signedPartOf(token))) return false;
    return (this.#jwt ? this.#jwt.read(token) : this.#tokens.userOf(this.#rights().auth, token, false)) !== undefined;
  }

  /** Makes this member refuse a valid token until its next start. Other members accept the token until it expires. */
  logOut(authorization: string): void {
    const [oldest = ''] = this.#loggedOut;
    if (this.#loggedOut.size >= CHECKED_MAX) this.#loggedOut.delete(oldest);
    this.#loggedOut.add(signedPartOf(authorization.replace(BEARER, '')));
  }

  /** Verifies a Basic header for which identify() returned `unchecked`. May reject with a PasswordsBusyError. */
  async check(authorization: string, address: string, isWanted?: () => boolean): Promise<Verdict> {
    const basic = basicOf(authorization);
    if (basic === undefined) return { outcome: 'refused' };
    const user = nameOf(basic.name);
    const verdict = await this.#verify(user, basic.password, address, isWanted);
    const passwordRevision = this.#rights().auth.users.get(user)?.passwordRevision;
    if (verdict.outcome !== 'ok' || passwordRevision === undefined) return verdict;
    if (this.#checked.size >= CHECKED_MAX) this.#checked.clear();
    this.#checked.set(this.#digest(authorization), { user, passwordRevision });
    return verdict;
  }

  /**
   * Verifies a password and issues a token. No token is issued if this member has no signing key. May reject with a PasswordsBusyError.
   * The `address` argument is the client's host:port. The `isWanted` callback reports whether the client is still waiting.
   */
  async login(name: string, password: string, address: string, isWanted?: () => boolean): Promise<Login> {
    const user = nameOf(name);
    const verdict = await this.#verify(user, password, address, isWanted);
    if (verdict.outcome !== 'ok') return verdict;
    const { auth } = this.#rights();
    const token = this.#jwt === undefined ? this.#tokens.issue(auth, user) : this.#jwt.issue(name, auth.revision);
    // Two JSON Web Tokens that a user gets within one second are equal.
    if (token !== undefined) this.#loggedOut.delete(signedPartOf(token));
    return { outcome: 'ok', token };
  }

  async #verify(user: string, password: string, address: string, isWanted?: () => boolean): Promise<Verdict> {
    const host = address.slice(0, address.lastIndexOf(':'));
    let waitMs = 0;
    const isThrottled = (): boolean => {
      waitMs ||= this.#failures.waitMs(user, host);
      return waitMs > 0;
    };
    if (isThrottled()) return { outcome: 'wait', waitMs };
    const pauseMs = this.#failures.pauseMs(host);
    if (pauseMs > 0) await delay(pauseMs);
    for (;;) {
      const { auth } = this.#rights();
      if (!auth.isEnabled) return { outcome: 'disabled' };
      const hash = auth.users.get(user)?.passwordHash;
      // Earlier logins may fail and trigger throttling while this login waits for its turn to hash the password. In that case, skip the
      // hashing and do not reveal whether the password was correct.
      const isDue = (): boolean => !isThrottled() && isWanted?.() !== false;
      const isRight = await isPassword(password, hash, isDue, host).catch((error: unknown) => {
        if (!isThrottled()) throw error;
        return false;
      });
      if (isThrottled()) return { outcome: 'wait', waitMs };
      // Verify again if the user's password was changed during this verification.
      if (this.#rights().auth.users.get(user)?.passwordHash !== hash) continue;
      if (isRight) this.#failures.succeeded(user, host);
      else this.#failures.failed(user, host);
      return { outcome: isRight ? 'ok' : 'refused' };
    }
  }

  /** Hashes a new password, or returns the reason why the password is refused. May reject with a PasswordsBusyError. */
  async hashOf(password: string): Promise<{ readonly hash: string } | { readonly refusal: string }> {
    const { passwordBytesMin } = this.#options;
    if (Buffer.byteLength(password) < passwordBytesMin) {
      return { refusal: `the password is too short: it needs ${passwordBytesMin} bytes` };
    }
    return { hash: await hashPassword(password, this.#options.bcryptCost?.()) };
  }

  /** Hashes the header, so that the cache contains no plaintext passwords. */
  #digest(authorization: string): string {
    return createHmac('sha256', this.#salt).update(authorization).digest('base64');
  }
}
