/**
 * Decides which responses a session caches for retries (sessions.ts), and encodes them.
 *
 * Every member must cache the same responses, although a member without a waiting caller normally skips a command's
 * reads. So a command with a request id does its small reads on every member. "Small" depends only on the keys and
 * values, never on a member's memory or garbage collection.
 */
import { ByteWriter } from '../bytes/bytes.js';
import { decodeResponse, responseBytesMax, writeWholeResponse } from '../codec/response.js';
import type { Platform } from '../model/platform.js';
import type { Command, RangeOperation, RangeResponse, RequestId, Response } from '../model/types.js';
import { isPointLookup, readRange } from '../read/range.js';
import { countLatest, type ReadView } from '../read/read-view.js';

export const CACHED_RESULT_BYTES_MAX: number = 64 * 1024;
/**
 * Maximum number of keys in all ranges of a command whose response is cached, including keys that a limit or filter
 * omits.
 */
export const CACHED_RESULT_KEYS_MAX = 256;

/** Runs the reads of a command with a request id, as long as they are small enough to cache. */
export class CachedReads {
  /** False once a read has been too large. */
  isComplete = true;
  #keysLeft: number = CACHED_RESULT_KEYS_MAX;
  #bytesLeft: number = CACHED_RESULT_BYTES_MAX;

  /**
   * Returns the response if the read is small, and otherwise undefined. The caller must have validated the operation's
   * revision.
   */
  read(view: ReadView, operation: RangeOperation): RangeResponse | undefined {
    if (!this.isComplete) return undefined;
    this.#keysLeft -= keysVisitedBy(view, operation);
    const response = this.#keysLeft < 0 ? undefined : readRange(view, operation);
    if (response?.kind === 'range') {
      for (const { key, value } of response.keyValues) this.#bytesLeft -= key.length + value.length;
      if (this.#bytesLeft >= 0) return response;
    }
    this.isComplete = false;
    return undefined;
  }
}

function keysVisitedBy({ root, record }: ReadView, operation: RangeOperation): number {
  if (isPointLookup(operation)) return 0;
  // Nothing bounds the keys and versions that a read at an earlier revision visits, or the bytes that a sort by value
  // compares.
  if (operation.revision > 0 || operation.sortTarget === 'value') return Number.POSITIVE_INFINITY;
  return operation.countOnly ? 0 : countLatest(root, record.versions, operation);
}

function encodeNonce(nonce: number): string {
  return String.fromCharCode(nonce & 0xff, (nonce >>> 8) & 0xff, (nonce >>> 16) & 0xff, nonce >>> 24);
}

const NONCE_BYTES = 4;
/** Shared buffer for encoding results, which are copied out as flat strings. */
const SCRATCH = new Uint8Array(NONCE_BYTES + 1 + CACHED_RESULT_BYTES_MAX);

/**
 * Encodes the result that a session caches: the request id's nonce, and the response unless that is too large or lacks
 * reads.
 */
export function encodeCachedResult(
  platform: Platform,
  { nonce }: RequestId,
  response: Response,
  hasAllReads: boolean,
): string {
  if (response.kind !== 'error' && (!hasAllReads || responseBytesMax(response) > CACHED_RESULT_BYTES_MAX)) {
    return encodeNonce(nonce);
  }
  const writer = new ByteWriter(platform, SCRATCH);
  for (let at = 0; at < NONCE_BYTES; at++) writer.byte((nonce >>> (8 * at)) & 0xff);
  writeWholeResponse(writer, response);
  return platform.latin1(SCRATCH, 0, writer.length);
}

const RESPONSE_KINDS: Partial<Record<Command['operation']['kind'], Response['kind']>> = {
  'lease-grant': 'lease',
  'lease-renew': 'lease',
  'lease-revoke': 'lease-end',
  'lease-expire': 'lease-end',
  'raise-revision': 'compact',
};

/** Returns the cached response for a retried command. */
export function cachedResponse(
  platform: Platform,
  result: string,
  { nonce }: RequestId,
  { operation }: Command,
): Response {
  const head = encodeNonce(nonce);
  if (!result.startsWith(head)) return { kind: 'error', code: 'session-lost' };
  if (result === head) return { kind: 'error', code: 'result-not-kept' };

  const bytes = platform.allocate(result.length - head.length);
  platform.writeLatin1(result.slice(head.length), bytes, 0);
  const response = decodeResponse(platform, bytes);

  // A faulty client may use one sequence number for two writes, and a service expects the kind of response that it has
  // asked for.
  const isExpectedKind =
    response.kind === 'error' || response.kind === (RESPONSE_KINDS[operation.kind] ?? operation.kind);
  return isExpectedKind ? response : { kind: 'error', code: 'session-lost' };
}
