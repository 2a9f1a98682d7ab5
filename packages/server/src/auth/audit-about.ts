/**
 * The field `about` of an audit line. It is built from decoded operations, never from a request's text, so it names
 * what was executed.
 *
 * Only the fields in LOGGABLE_FIELDS are taken, so a value, a password or a token never gets into the log. A call that
 * may have changed something is described in full, which the limit of a request's size bounds. Any other call gets at
 * most BRIEF_MAX characters, because anyone can send one.
 */
import { isUtf8 } from 'node:buffer';
import { createHash } from 'node:crypto';
import type { TxnRequest, TxnResponse } from '@quorate/proto';
import { txnKeyRanges } from '@quorate/proto/txn-parts';
import { truncateText } from '@quorate/store/common';

/** Request fields that are safe to log. */
const LOGGABLE_FIELDS: ReadonlySet<string> = new Set([
  'key',
  'rangeEnd',
  'ID',
  'lease',
  'change',
  'TTL',
  'ttlMs',
  'name',
  'queue',
  'user',
  'role',
  'perm',
  'permType',
  'action',
  'alarm',
  'memberID',
  'targetID',
  'revision',
  'peerURLs',
  'peerUrls',
  'peerAddress',
  'clientAddress',
  'leader',
  'version',
  'success',
  'failure',
  'requestPut',
  'requestDeleteRange',
  'requestTxn',
  'createRequest',
]);
/** Maximum length of a logged text or key. */
export const TEXT_MAX = 1024;
const BRIEF_MAX = 2048;
/** Maximum operations in a brief description. This many already exceed BRIEF_MAX characters. */
const BRIEF_ITEMS_MAX = 128;
/** Number of a transaction's reads that are kept for a denial. Every audited transaction pays for their copies. */
const READS_MAX = 16;
/** Most control characters of a key that is logged as text. JSON takes six characters for each. */
const CONTROL_CHARS_MAX = 16;

/** The loggable fields of a request, copied from its buffers. Lists keep a gap for each item without such fields. */
export type AuditFields = Readonly<Record<string, unknown>>;

/**
 * Returns the request's fields that are safe to log, or undefined if there are none. The decoders limit how deeply a
 * request is nested.
 */
export function fieldsOf(request: unknown): AuditFields | undefined {
  return loggablePartOf(request) as AuditFields | undefined;
}

/** Returns the first keys that a transaction compares or reads. Only the line of a denial names them. */
export function readsOf(request: TxnRequest): readonly unknown[] {
  const reads: unknown[] = [];
  for (const part of txnKeyRanges(request)) if (part.isRead && reads.push(loggablePartOf(part)) === READS_MAX) break;
  return reads;
}

/** Describes a call in full. With the `response` of a transaction, the branches that did not run are left out. */
export function describeInFull(fields: AuditFields | undefined, response?: TxnResponse): object | undefined {
  return withoutGaps(response === undefined ? fields : executedBranches(fields, response)) as object | undefined;
}

/** Describes a call that changed nothing, truncated to BRIEF_MAX characters. */
export function describeBriefly(fields: AuditFields | undefined): object | undefined {
  if (fields?.['truncated'] !== undefined) return { truncated: fields['truncated'] };
  const about = describeInFull(truncateLists(fields) as AuditFields | undefined);
  const text = JSON.stringify(about ?? {});
  return text.length <= BRIEF_MAX ? about : { truncated: truncateText(text, BRIEF_MAX) };
}

/**
 * Returns the first BRIEF_ITEMS_MAX items of the lists in a request, because describing thousands of operations takes
 * milliseconds.
 */
export function truncateLists(request: unknown, left: { items: number } = { items: BRIEF_ITEMS_MAX }): unknown {
  if (typeof request !== 'object' || request === null || request instanceof Uint8Array) return request;
  if (!Array.isArray(request)) {
    return Object.fromEntries(
      Object.entries(request).map(([name, value]) => [name, name === 'compare' ? [] : truncateLists(value, left)]),
    );
  }
  const items: unknown[] = [];
  for (const item of request) {
    if (item !== undefined && --left.items < 0) break;
    items.push(truncateLists(item, left));
  }
  return items;
}

function loggablePartOf(request: unknown): unknown {
  if (typeof request === 'string') return request === '' ? undefined : request.slice(0, TEXT_MAX);
  if (typeof request === 'number') return request === 0 ? undefined : request;
  if (typeof request === 'bigint') return request === 0n ? undefined : request.toString();
  if (request instanceof Uint8Array) return request.length === 0 ? undefined : textOfBytes(request);
  if (Array.isArray(request)) {
    const items = request.map(loggablePartOf);
    return items.some((item) => item !== undefined) ? items : undefined;
  }

  if (typeof request !== 'object' || request === null) return undefined;
  const { ignoreLease } = request as { readonly ignoreLease?: unknown };
  return objectOf(
    Object.entries(request)
      .filter(([name]) => LOGGABLE_FIELDS.has(name))
      // Omit put fields that have no effect: `lease` if ignore_lease is set, and `change` if it has its default value,
      // SET.
      .filter(([name, value]) => !(name === 'lease' && ignoreLease === true) && !(name === 'change' && value === 'SET'))
      .map(([name, value]) => [name, loggablePartOf(value)]),
  );
}

/** Different keys must not look alike, so a key that is not UTF-8 is logged as base64, and a long key gets a digest. */
function textOfBytes(bytes: Uint8Array): string | object {
  const shown = Buffer.from(bytes.subarray(0, TEXT_MAX));
  let controls = 0;
  for (let at = 0; at < shown.length; at++) if ((shown[at] as number) < 0x20) controls += 1;
  const text = controls <= CONTROL_CHARS_MAX && isUtf8(bytes) ? shown.toString() : { base64: shown.toString('base64') };
  if (bytes.length <= TEXT_MAX) return text;
  return { start: text, bytes: bytes.length, sha256: createHash('sha256').update(bytes).digest('hex') };
}

function executedBranches(fields: AuditFields | undefined, { succeeded, responses }: TxnResponse): AuditFields {
  const branch = succeeded ? 'success' : 'failure';
  const operations = (fields?.[branch] ?? []) as readonly (AuditFields | undefined)[];
  const run = operations.map((operation, index) => {
    const nested = responses[index]?.responseTxn;
    return nested === undefined
      ? operation
      : { requestTxn: executedBranches(operation?.['requestTxn'] as AuditFields | undefined, nested) };
  });
  return { [branch]: run };
}

function withoutGaps(part: unknown): unknown {
  if (typeof part !== 'object' || part === null) return part;
  if (!Array.isArray(part)) return objectOf(Object.entries(part).map(([name, value]) => [name, withoutGaps(value)]));
  const items = part.map(withoutGaps).filter((item) => item !== undefined);
  return items.length === 0 ? undefined : items;
}

function objectOf(fields: readonly (readonly [name: string, value: unknown])[]): AuditFields | undefined {
  const present = fields.filter(([, value]) => value !== undefined);
  return present.length === 0 ? undefined : Object.fromEntries(present);
}
