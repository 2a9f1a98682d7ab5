/**
 * Decides who may join the cluster over HTTP. A new member authenticates with either a member certificate or the shared
 * join token (QUORATE_JOIN_TOKEN).
 */
import { createHash, createHmac, timingSafeEqual } from 'node:crypto';
import * as responses from '../http/responses.js';
import type { HttpRequest, HttpResponse } from '../http/types.js';

export const JOIN_TOKEN_HEADER = 'quorate-join-token';

/**
 * Derives a token that is valid only for `GET /cluster/status`. Status requests must not carry the join token itself: a
 * member's old address may now belong to an untrusted machine, which would learn the token.
 */
export function statusTokenOf(joinToken: string): string {
  return createHmac('sha256', joinToken).update('GET /cluster/status').digest('base64url');
}

export interface AdmissionOptions {
  readonly token?: string | undefined;
  /**
   * Whether the peer port requires certificates. If so, a joining member must present its certificate or the join
   * token.
   */
  readonly haveCertificates?: boolean;
}

export class Admission {
  /**
   * Returns true while user authentication is enabled. Joining then requires credentials, even if no join token or
   * certificates are configured.
   */
  demands: () => boolean = () => false;
  readonly #token: Buffer | undefined;
  readonly #statusToken: Buffer | undefined;
  readonly #haveCertificates: boolean;

  constructor({ token, haveCertificates = false }: AdmissionOptions = {}) {
    this.#token = token === undefined ? undefined : digest(token);
    this.#statusToken = token === undefined ? undefined : digest(statusTokenOf(token));
    this.#haveCertificates = haveCertificates;
  }

  /** Whether members have a join token or certificates with which they prove that they are members. */
  get hasProof(): boolean {
    return this.#token !== undefined || this.#haveCertificates;
  }

  /**
   * Whether the request carries a member's certificate or the join token. A status request may instead carry the token
   * from statusTokenOf().
   */
  isProven(request: HttpRequest): boolean {
    const { peer, headers } = request;
    if (peer?.isMember === true) return true;
    const given = headers[JOIN_TOKEN_HEADER];
    if (typeof given !== 'string') return false;
    const matches = (token: Buffer | undefined): boolean =>
      token !== undefined && timingSafeEqual(digest(given), token);
    return (
      matches(this.#token) ||
      (request.method === 'GET' && request.path === '/cluster/status' && matches(this.#statusToken))
    );
  }

  /** Returns a 403 response, or undefined if the caller may join. */
  refusal(request: HttpRequest): HttpResponse | undefined {
    const isNeeded = this.hasProof || this.demands();
    return isNeeded && !this.isProven(request) ? responses.jsonError(403, REFUSED, REASON) : undefined;
  }
}

const REFUSED = 'join-refused';
const REASON =
  'joining this cluster requires a member certificate, or the same QUORATE_JOIN_TOKEN as the existing members';

/** Hashes a token, because timingSafeEqual() needs inputs of equal length. */
function digest(text: string): Buffer {
  return createHash('sha256').update(text).digest();
}
