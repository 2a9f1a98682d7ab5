/**
 * Auth tokens signed with a key from the cluster's replicated state. Any member can verify a token, even after a
 * restart, so a login needs no log entry.
 *
 *     TOKEN = CLAIMS.SIGNATURE, both in base64url; opaque to clients
 *
 * Deleting the user, changing the password, rotating the key or disabling authentication invalidates a token. A token
 * names its cluster, so that no other cluster accepts it.
 *
 * A token also expires after `ttlMs` without use. Each member tracks use separately, so a request extends the token's
 * life only on the member that served the request.
 */
import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto';
import { type AuthState, PROVISIONAL_KEY_BYTES } from '@quorate/state-machine';
import { TokenMap } from './token-map.js';

const NONCE_BYTES = 9;
const KEY_BYTES = 32;

/** A token without `clusterId` is valid wherever its signature is. */
type TokenClaims = readonly [
  user: string,
  passwordRevision: number,
  issuedMs: number,
  nonce: string,
  clusterId?: number,
];

export function newTokenKey(): Uint8Array {
  return randomBytes(KEY_BYTES);
}

interface VerifiedToken {
  readonly user: string;
  readonly passwordRevision: number;
  /** Time at which the token was issued or last used, in milliseconds. */
  usedMs: number;
}

export class SignedTokens {
  readonly #ttlMs: number;
  readonly #clusterId: () => number;
  readonly #nowMs: () => number;
  /** Cache of tokens verified against `#key`. Verifying a signature takes longer than most reads. */
  readonly #verifiedTokens = new TokenMap<VerifiedToken>();
  #key: Uint8Array | undefined;

  constructor(ttlMs: number, clusterId: () => number, nowMs: () => number = Date.now) {
    this.#ttlMs = ttlMs;
    this.#clusterId = clusterId;
    this.#nowMs = nowMs;
  }

  /** Issues a token for `user`, who must exist. */
  issue(auth: AuthState, user: string): string {
    const claims: TokenClaims = [
      user,
      auth.users.get(user)?.passwordRevision ?? 0,
      this.#nowMs(),
      randomBytes(NONCE_BYTES).toString('base64'),
      this.#clusterId(),
    ];
    const text = Buffer.from(JSON.stringify(claims)).toString('base64url');
    return `${text}.${signature(auth.tokenKey, text).toString('base64url')}`;
  }

  /**
   * Returns the token's user, or undefined if the token is invalid or expired. A check with `isUse` extends the token's
   * life.
   */
  userOf(auth: AuthState, token: string, isUse = true): string | undefined {
    if (auth.tokenKey !== this.#key) {
      // Clear the token cache only if the signing key's bytes have changed. Loading a snapshot creates a new key object
      // with the same bytes.
      if (this.#key === undefined || Buffer.compare(auth.tokenKey, this.#key) !== 0) this.#verifiedTokens.clear();
      this.#key = auth.tokenKey;
    }

    const known = this.#verifiedTokens.get(token) ?? this.#read(auth, token);
    if (known === undefined) return undefined;
    const nowMs = this.#nowMs();
    const isValid =
      nowMs - known.usedMs <= this.#ttlMs && auth.users.get(known.user)?.passwordRevision === known.passwordRevision;
    if (!isValid) {
      this.#verifiedTokens.delete(token);
      return undefined;
    }

    if (isUse) known.usedMs = Math.max(known.usedMs, nowMs);
    return known.user;
  }

  #read({ tokenKey }: AuthState, token: string): VerifiedToken | undefined {
    const [text = '', signed = '', rest] = token.split('.');
    if (rest !== undefined || tokenKey.length === PROVISIONAL_KEY_BYTES) return undefined;

    const expected = signature(tokenKey, text);
    const given = Buffer.from(signed, 'base64url');
    if (hasExtraCharacters(signed, given) || given.length !== expected.length || !timingSafeEqual(given, expected)) {
      return undefined;
    }

    const [user, passwordRevision, usedMs, , clusterId] = JSON.parse(
      Buffer.from(text, 'base64url').toString(),
    ) as TokenClaims;
    if (clusterId !== undefined && clusterId !== this.#clusterId()) return undefined;

    const known = { user, passwordRevision, usedMs };
    this.#verifiedTokens.set(token, known, user);
    return known;
  }
}

/**
 * Whether `text` is longer than the base64 of `decoded`. Decoding skips invalid characters, so without this check a
 * valid token, and thus a cache key, could have any length.
 */
export function hasExtraCharacters(text: string, decoded: Uint8Array): boolean {
  return text.length > 4 * Math.ceil(decoded.length / 3);
}

function signature(key: Uint8Array, text: string): Buffer {
  return createHmac('sha256', key).update(text).digest();
}
