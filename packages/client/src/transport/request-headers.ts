/**
 * Encodes the header blocks of one connection's requests (RFC 7541).
 *
 * Fields that repeat are added to the server's dynamic table until that table is full, so no entry is ever evicted. A
 * usual block then has about 30 bytes, and is the same for every call to a method. Both this encoder and a Quorate
 * server cache such blocks.
 */

import { ENTRY_OVERHEAD_BYTES, pushInteger, pushString, STATIC_ENTRIES, TABLE_BYTES_DEFAULT } from '@quorate/grpc/wire';
import { REQUEST_ID_ENCODING } from '@quorate/proto/request-ids';
import { invalid } from '@quorate/store/common';
import { DURATION_MAX_MS } from '../arguments/client-options.js';

/** A call's metadata, with names in lower case. */
export type Metadata = ReadonlyMap<string, string>;

export interface RequestHead {
  readonly path: string;
  readonly metadata: Metadata | undefined;
  readonly token: string | undefined;
  /** Whether the message begins with a request id, for deduplication. */
  readonly hasRequestId?: boolean;
}

/** Matches metadata keys that are reserved for gRPC and HTTP. */
const RESERVED =
  /^(?::|grpc-|(?:te|host|content-type|content-length|connection|proxy-connection|keep-alive|transfer-encoding|upgrade)$)/;
/**
 * Limit on a call's metadata. A server may react to much larger headers by closing the connection that all calls share.
 */
const METADATA_BYTES_MAX = 65_536;

/** References to the static table: `:method: POST`, `:scheme: http` and `:scheme: https`. */
const METHOD_POST = 0x83;
const SCHEME_HTTP = 0x86;
const SCHEME_HTTPS = 0x87;
/** First bytes of HPACK's representations (RFC 7541 6). */
const INDEXED = 0x80;
const LITERAL_ADDED = 0x40;
const LITERAL = 0x00;
const TABLE_SIZE_ZERO = 0x20;

/** Drops the reserved keys from a call's metadata. Throws a StoreError if the metadata is too large. */
export function metadataOf(given: Readonly<Record<string, string>> | undefined): Metadata | undefined {
  if (given === undefined) return undefined;
  const entries = Object.entries(given).map(([name, value]) => [name.toLowerCase(), value] as const);
  const bytes = entries.reduce((sum, [name, value]) => sum + name.length + value.length + ENTRY_OVERHEAD_BYTES, 0);
  if (bytes > METADATA_BYTES_MAX) {
    throw invalid(`metadata has ${bytes} bytes, which exceeds the limit of ${METADATA_BYTES_MAX}`);
  }
  return new Map(entries.filter(([name]) => !RESERVED.test(name)));
}

interface CachedBlock {
  readonly timeoutMs: number;
  readonly token: string | undefined;
  readonly block: Uint8Array;
}

export class RequestEncoder {
  readonly #scheme: number;
  readonly #authority: string;
  /** The fields in the server's dynamic table, each with the number of fields that were added before it. */
  readonly #table = new Map<string, number>();
  #freeBytes: number = TABLE_BYTES_DEFAULT;
  #mustEmptyTable = false;
  /** The last block of each path. A change of the dynamic table invalidates all blocks. */
  readonly #blocks = new Map<string, CachedBlock>();
  /** The last block of each path for calls with a request id. */
  readonly #requestIdBlocks = new Map<string, CachedBlock>();

  constructor(isSecure: boolean, authority: string) {
    this.#scheme = isSecure ? SCHEME_HTTPS : SCHEME_HTTP;
    this.#authority = authority;
  }

  /**
   * Applies the server's SETTINGS_HEADER_TABLE_SIZE. Below the default size, the encoder stops using the table (RFC
   * 7541 4.2).
   */
  setTableBytesMax(bytes: number): void {
    if (bytes >= TABLE_BYTES_DEFAULT) return;
    this.#table.clear();
    this.#clearBlocks();
    this.#freeBytes = 0;
    this.#mustEmptyTable = true;
  }

  /** Returns a request's header block. Blocks must be sent in the order in which they were encoded. */
  encode(head: RequestHead, remainingMs: number): Uint8Array {
    const { path, metadata, token } = head;
    const timeoutMs = roundUpTimeout(remainingMs);
    const blocks = head.hasRequestId === true ? this.#requestIdBlocks : this.#blocks;
    const cached = metadata === undefined ? blocks.get(path) : undefined;
    if (cached?.timeoutMs === timeoutMs && cached.token === token) return cached.block;
    const entries = this.#table.size;
    const isReusable = metadata === undefined && !this.#mustEmptyTable;
    const block = this.#build(head, timeoutMs);
    if (this.#table.size !== entries) this.#clearBlocks();
    else if (isReusable) blocks.set(path, { timeoutMs, token, block });
    return block;
  }

  #clearBlocks(): void {
    this.#blocks.clear();
    this.#requestIdBlocks.clear();
  }

  #build({ path, metadata, token, hasRequestId }: RequestHead, timeoutMs: number): Uint8Array {
    const bytes = this.#mustEmptyTable ? [TABLE_SIZE_ZERO] : [];
    this.#mustEmptyTable = false;

    bytes.push(METHOD_POST, this.#scheme);
    this.#pushRepeating(bytes, ':authority', this.#authority);
    this.#pushRepeating(bytes, ':path', path);
    this.#pushRepeating(bytes, 'content-type', 'application/grpc');
    this.#pushRepeating(bytes, 'te', 'trailers');

    if (hasRequestId === true) this.#pushRepeating(bytes, 'grpc-encoding', REQUEST_ID_ENCODING);
    if (timeoutMs !== Infinity) pushLiteral(bytes, LITERAL, 'grpc-timeout', grpcTimeout(timeoutMs));
    if (token !== undefined) this.#pushRepeating(bytes, 'token', token);
    for (const [name, value] of metadata ?? []) {
      if (name !== 'token' || token === undefined) pushLiteral(bytes, LITERAL, name, value);
    }
    return new Uint8Array(bytes);
  }

  #pushRepeating(bytes: number[], name: string, value: string): void {
    const field = `${name} ${value}`;
    const earlier = this.#table.get(field);
    if (earlier !== undefined) return pushInteger(bytes, STATIC_ENTRIES + this.#table.size - earlier, 7, INDEXED);
    const entryBytes = name.length + value.length + ENTRY_OVERHEAD_BYTES;
    if (entryBytes > this.#freeBytes) return pushLiteral(bytes, LITERAL, name, value);
    this.#freeBytes -= entryBytes;
    this.#table.set(field, this.#table.size);
    pushLiteral(bytes, LITERAL_ADDED, name, value);
  }
}

function pushLiteral(bytes: number[], kind: number, name: string, value: string): void {
  bytes.push(kind);
  pushString(bytes, name);
  pushString(bytes, value);
}

/**
 * Rounds a timeout up to whole milliseconds and three significant digits, so that calls with the same timeout share a
 * header block.
 */
function roundUpTimeout(timeoutMs: number): number {
  if (timeoutMs > DURATION_MAX_MS) return Infinity;
  let stepMs = 1;
  while (timeoutMs > 1000 * stepMs) stepMs *= 10;
  return Math.ceil(timeoutMs / stepMs) * stepMs;
}

/** Returns the timeout in gRPC's format, which has at most eight digits and a unit. */
function grpcTimeout(timeoutMs: number): string {
  return timeoutMs < 100_000_000 ? `${timeoutMs}m` : `${Math.ceil(timeoutMs / 1000)}S`;
}
