/**
 * The headers If-Match and If-None-Match at /key (RFC 9110, section 13). A key's entity tag is the revision of its last
 * change.
 */
import { textError } from '../http/responses.js';
import { type HttpRequest, type HttpResponse, JSON_TYPE } from '../http/types.js';

const TAG = /(?:W\/)?"[^"]*"/g;
const FAILED = textError(412, 'precondition failed');
const MALFORMED = textError(400, 'If-Match and If-None-Match must be * or quoted entity tags, such as "17"');

export function entityTagOf(modRevision: number): string {
  return `"${modRevision}"`;
}

export class Preconditions {
  readonly #ifMatch: string | undefined;
  readonly #ifNoneMatch: string | undefined;

  private constructor(headers: HttpRequest['headers']) {
    this.#ifMatch = headers['if-match']?.toString().trim();
    this.#ifNoneMatch = headers['if-none-match']?.toString().trim();
  }

  /** Returns undefined for a request without these headers. */
  static of(headers: HttpRequest['headers']): Preconditions | undefined {
    return (headers['if-match'] ?? headers['if-none-match']) === undefined ? undefined : new Preconditions(headers);
  }

  /** Returns the response that takes the place of the key's value, if any. */
  refuseRead(modRevision: number): HttpResponse | undefined {
    if (this.#failsMatch(modRevision)) return FAILED;
    if (!this.#failsNoneMatch(modRevision)) return undefined;
    return { status: 304, contentType: JSON_TYPE, body: '', headers: { etag: entityTagOf(modRevision) } };
  }

  /** Returns the response that takes the place of a write, if any. `modRevision` is 0 for a missing key. */
  refuseWrite(modRevision: number): HttpResponse | undefined {
    if ([this.#ifMatch, this.#ifNoneMatch].some(isMalformed)) return MALFORMED;
    return this.#failsMatch(modRevision) || this.#failsNoneMatch(modRevision) ? FAILED : undefined;
  }

  #failsMatch(modRevision: number): boolean {
    return this.#ifMatch !== undefined && !matches(this.#ifMatch, modRevision);
  }

  #failsNoneMatch(modRevision: number): boolean {
    return this.#ifNoneMatch !== undefined && matches(this.#ifNoneMatch, modRevision);
  }
}

/**
 * A proxy that compresses a response marks its tag as weak. RFC 9110 lets no weak tag pass If-Match, but this one still
 * names exactly one revision.
 */
function matches(header: string, modRevision: number): boolean {
  const isCurrent = (tag: string): boolean => tag.replace(/^W\//, '') === entityTagOf(modRevision);
  return modRevision > 0 && (header === '*' || header.match(TAG)?.some(isCurrent) === true);
}

function isMalformed(header: string | undefined): boolean {
  return header !== undefined && header !== '*' && /[^\s,]/.test(header.replace(TAG, ''));
}
