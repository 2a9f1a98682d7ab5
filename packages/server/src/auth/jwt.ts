/**
 * Issues and verifies JSON Web Tokens like those of etcd's `--auth-token jwt,…`. A token has the claims `username`,
 * `revision` and `exp`. Any change to users or roles invalidates all earlier tokens.
 *
 * Only the configured signing method is accepted, even if a token's header names another one. A token for another
 * audience (`aud`), or with header fields that a verifier must understand (`crit`), is refused.
 *
 * A token issued here also names its cluster, because a restored copy often runs with the same key. Tokens of other
 * issuers need no such claim.
 */
import {
  constants,
  createHmac,
  createPrivateKey,
  createPublicKey,
  type KeyObject,
  randomUUID,
  sign,
  timingSafeEqual,
  verify,
} from 'node:crypto';
import { hasExtraCharacters } from './signed-tokens.js';
import { TokenMap } from './token-map.js';

export interface JwtOptions {
  readonly method: string;
  /** The public key in PEM format. For HMAC methods (such as HS256), the shared secret instead. */
  readonly publicKey: Uint8Array | undefined;
  /**
   * The private key in PEM format. A member without it can verify tokens but not issue them. HMAC methods (such as
   * HS256) need no private key.
   */
  readonly privateKey: Uint8Array | undefined;
  readonly ttlMs: number;
  /** The name that every token must have in its `aud`. Default: only tokens without `aud` are accepted. */
  readonly audience?: string | undefined;
}

export interface JwtClaims {
  readonly username: string;
  readonly revision: number;
  /** Expiry time, in seconds since 1970. */
  readonly exp: number;
}

/**
 * The elliptic curve that each ECDSA method (such as ES256) requires. Other JWT implementations reject tokens signed
 * with a different curve.
 */
const CURVES: Readonly<Record<string, string>> = { ES256: 'prime256v1', ES384: 'secp384r1', ES512: 'secp521r1' };
const METHOD = /^(?:(?:RS|PS|ES|HS)(?:256|384|512)|EdDSA)$/;
/** Minimum length of a shared secret. Anyone who holds one token can guess a shorter secret offline. */
const SECRET_BYTES_MIN = 32;
const CLUSTER_CLAIM = 'quorate_cluster';

interface Signer {
  readonly sign: ((text: string) => Buffer) | undefined;
  readonly isValid: (text: string, signature: Buffer) => boolean;
}

export class Jwt {
  readonly #method: string;
  readonly #ttlMs: number;
  readonly #audience: string | undefined;
  readonly #clusterId: (() => number) | undefined;
  readonly #signer: Signer;
  readonly #verifiedTokens = new TokenMap<JwtClaims>();
  /**
   * Cached signature checks, because one can take milliseconds and a client repeats a refused token with every call.
   * The cache is separate so that refused tokens cannot evict valid ones.
   */
  readonly #signatures = new TokenMap<boolean>();

  /** Throws if the signing method is unknown or a key does not match the method. */
  constructor({ method, publicKey, privateKey, ttlMs, audience }: JwtOptions, clusterId?: () => number) {
    if (!METHOD.test(method)) {
      throw new Error(
        `unknown signing method ${method}: expected EdDSA, or RS, PS, ES or HS followed by 256, 384 or 512`,
      );
    }

    this.#method = method;
    this.#ttlMs = ttlMs;
    this.#audience = audience;
    this.#clusterId = clusterId;
    this.#signer = method.startsWith('HS')
      ? sharedSecret(method, privateKey ?? publicKey)
      : keyPair(method, publicKey, privateKey);

    const { sign: signed, isValid } = this.#signer;
    if (signed !== undefined && !isValid('probe', signed('probe'))) {
      throw new Error('the public key does not match the private key');
    }
  }

  /** Makes a token; undefined without a private key. */
  issue(username: string, revision: number): string | undefined {
    const exp = Math.floor((Date.now() + this.#ttlMs) / 1000);
    const text = [
      { alg: this.#method, typ: 'JWT' },
      // Without `jti`, two logins within one second would get the same token, and a logout would end both.
      { username, revision, exp, jti: randomUUID(), aud: this.#audience, [CLUSTER_CLAIM]: this.#cluster },
    ]
      .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
      .join('.');
    const signature = this.#signer.sign?.(text);
    return signature && `${text}.${signature.toString('base64url')}`;
  }

  /** Returns the token's claims, or undefined if the token is invalid or expired. */
  read(token: string): JwtClaims | undefined {
    const claims = this.#verifiedTokens.get(token) ?? this.#check(token);
    if (claims === undefined || claims.exp * 1000 > Date.now()) return claims;
    this.#verifiedTokens.delete(token);
    return undefined;
  }

  get #cluster(): string | undefined {
    return this.#clusterId?.().toString(16);
  }

  #isMeantForUs({ aud, [CLUSTER_CLAIM]: cluster }: Record<string, unknown>): boolean {
    if (cluster !== undefined && cluster !== this.#cluster) return false;
    return Array.isArray(aud) ? aud.includes(this.#audience) : aud === this.#audience;
  }

  #isSigned(token: string, text: string, signature: string): boolean {
    let isSigned = this.#signatures.get(token);
    if (isSigned !== undefined) return isSigned;
    const signed = Buffer.from(signature, 'base64url');
    isSigned = !hasExtraCharacters(signature, signed) && this.#signer.isValid(text, signed);
    this.#signatures.set(token, isSigned);
    return isSigned;
  }

  #check(token: string): JwtClaims | undefined {
    const [header = '', body = '', signature = '', rest] = token.split('.');
    // Nothing unsigned is parsed, because an unauthenticated caller's JSON may be long and deep.
    if (rest !== undefined || !this.#isSigned(token, `${header}.${body}`, signature)) return undefined;

    const { alg, crit } = decodeJsonObject(header) ?? {};
    if (alg !== this.#method || crit !== undefined) return undefined;
    const given = decodeJsonObject(body) ?? {};
    if (!this.#isMeantForUs(given)) return undefined;

    const { username, revision, exp, nbf = 0 } = given;
    const isWhole = Number.isSafeInteger(revision) && (revision as number) >= 0;
    if (typeof username !== 'string' || !isWhole || typeof exp !== 'number' || typeof nbf !== 'number') {
      return undefined;
    }
    if (nbf * 1000 > Date.now() || exp * 1000 <= Date.now()) return undefined;

    const claims = { username, revision: revision as number, exp };
    this.#verifiedTokens.set(token, claims, username);
    return claims;
  }
}

function decodeJsonObject(base64url: string): Record<string, unknown> | undefined {
  try {
    const value: unknown = JSON.parse(Buffer.from(base64url, 'base64url').toString());
    return typeof value === 'object' && value !== null ? (value as Record<string, unknown>) : undefined;
  } catch {
    return undefined;
  }
}

function sharedSecret(method: string, secret: Uint8Array | undefined): Signer {
  if (secret === undefined || secret.length < SECRET_BYTES_MIN) {
    const found = `got ${secret?.length ?? 0}; generate a secret with \`openssl rand -base64 32\``;
    throw new Error(`${method} requires a secret of at least ${SECRET_BYTES_MIN} bytes, but ${found}`);
  }
  const pem = Buffer.from(secret).toString('latin1');
  if (/(?:PUBLIC KEY|CERTIFICATE)-----/.test(pem) && !pem.includes('PRIVATE KEY-----')) {
    throw new Error(
      `${method} requires a shared secret, but got a public key, which would let anyone sign tokens: ` +
        'use a signing method that matches the key',
    );
  }

  const signed = (text: string): Buffer =>
    createHmac(`sha${method.slice(2)}`, secret)
      .update(text)
      .digest();
  const isValid = (text: string, signature: Buffer): boolean => {
    const expected = signed(text);
    return signature.length === expected.length && timingSafeEqual(signature, expected);
  };
  return { sign: signed, isValid };
}

function keyPair(method: string, publicPem: Uint8Array | undefined, privatePem: Uint8Array | undefined): Signer {
  const privateKey = privatePem && createPrivateKey(Buffer.from(privatePem));
  const publicKey =
    publicPem === undefined ? privateKey && createPublicKey(privateKey) : createPublicKey(Buffer.from(publicPem));
  if (publicKey === undefined) throw new Error(`${method} requires a public or private key`);

  const kind = method.startsWith('ES') ? 'ec' : method === 'EdDSA' ? 'ed25519' : 'rsa';
  if (publicKey.asymmetricKeyType !== kind) {
    throw new Error(`${method} requires a key of type ${kind}, but got ${publicKey.asymmetricKeyType}`);
  }
  const curve = publicKey.asymmetricKeyDetails?.namedCurve;
  if (kind === 'ec' && curve !== CURVES[method]) {
    throw new Error(`${method} requires a key on curve ${CURVES[method]}, but got ${curve}`);
  }

  const hash = method === 'EdDSA' ? null : `sha${method.slice(2)}`;
  const keyed = (key: KeyObject, saltLength: number): Parameters<typeof sign>[2] => ({
    key,
    dsaEncoding: 'ieee-p1363',
    ...(method.startsWith('PS') && { padding: constants.RSA_PKCS1_PSS_PADDING, saltLength }),
  });
  const { RSA_PSS_SALTLEN_DIGEST: made, RSA_PSS_SALTLEN_AUTO: accepted } = constants;
  return {
    sign: privateKey && ((text) => sign(hash, Buffer.from(text), keyed(privateKey, made))),
    isValid: (text, signature) => verify(hash, Buffer.from(text), keyed(publicKey, accepted) as KeyObject, signature),
  };
}
