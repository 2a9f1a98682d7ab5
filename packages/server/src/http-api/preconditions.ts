/**
 * The headers If-Match and If-None-Match at /key (RFC 9110, section 13). A key's entity tag has the cluster's id and
 * the revision of the key's last change, because a store that starts empty uses the same revisions again.
 */
import { randomBytes } from 'node:crypto';
import { textError } from '../http/responses.js';
import { type HttpRequest, type HttpResponse, JSON_TYPE } from '../http/types.js';

const TAG = /(?:W\/)?"[^"]*"/g;
/** Every store in memory has this cluster id. Such a store ends with its process, so its tags name the process. */
const IN_MEMORY_CLUSTER_ID = 1;
const PROCESS_ID = randomBytes(6).toString('hex');
const FAILED = textError(412, 'precondition failed');
const MALFORMED = textError(400, 'If-Match and If-None-Match must be * or quoted entity tags, such as "5f3a-17"');

export function entityTagOf(clusterId: number, modRevision: number): string {
  return `"${clusterId === IN_MEMORY_CLUSTER_ID ? PROCESS_ID : clusterId.toString(16)}-${modRevision}"`;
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
  refuseRead(etag: string): HttpResponse | undefined {
    if (this.#failsMatch(etag)) return FAILED;
    if (!this.#failsNoneMatch(etag)) return undefined;
    return { status: 304, contentType: JSON_TYPE, body: '', headers: { etag } };
  }

  /** Returns the response that takes the place of a write, if any. `etag` is undefined for a missing key. */
  refuseWrite(etag: string | undefined): HttpResponse | undefined {
    if ([this.#ifMatch, this.#ifNoneMatch].some(isMalformed)) return MALFORMED;
    return this.#failsMatch(etag) || this.#failsNoneMatch(etag) ? FAILED : undefined;
  }

  #failsMatch(etag: string | undefined): boolean {
    return this.#ifMatch !== undefined && !matches(this.#ifMatch, etag);
  }

  #failsNoneMatch(etag: string | undefined): boolean {
    return this.#ifNoneMatch !== undefined && matches(this.#ifNoneMatch, etag);
  }
}

/**
 * A proxy that compresses a response marks its tag as weak. RFC 9110 lets no weak tag pass If-Match, but this one still
 * names exactly one revision.
 */
function matches(header: string, etag: string | undefined): boolean {
  const isCurrent = (tag: string): boolean => tag.replace(/^W\//, '') === etag;
  return etag !== undefined && (header === '*' || header.match(TAG)?.some(isCurrent) === true);
}

function isMalformed(header: string | undefined): boolean {
  return header !== undefined && header !== '*' && /[^\s,]/.test(header.replace(TAG, ''));
}
