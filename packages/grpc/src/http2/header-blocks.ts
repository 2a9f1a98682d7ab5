/**
 * Assembles header blocks from HEADERS and CONTINUATION frames, and decodes them into requests. A cache avoids decoding identical blocks
 * twice.
 */

import type { Limits } from '../common/options.js';
import { ConnectionError, ErrorCode } from '../common/protocol.js';
import type { MethodTable } from '../grpc/method-table.js';
import { parseRequestHead, type RequestHead, tooLargeHead } from '../grpc/request-head.js';
import { BlockCache } from '../hpack/block-cache.js';
import { HpackDecoder } from '../hpack/decoder.js';

/** A header block is treated as an attack if it has more than PIECES_MAX fragments and their average size is below PIECE_BYTES_MIN. */
const PIECES_MAX = 17;
const PIECE_BYTES_MIN = 1024;

/** An incomplete header block, awaiting CONTINUATION frames (RFC 9113 6.10). */
export class OpenBlock {
  readonly streamId: number;
  readonly flags: number;
  readonly #bytesMax: number;
  readonly #pieces: Uint8Array[] = [];
  #bytes = 0;

  constructor(streamId: number, flags: number, bytesMax: number) {
    this.streamId = streamId;
    this.flags = flags;
    this.#bytesMax = bytesMax;
  }

  append(bytes: Buffer, start: number, end: number): void {
    this.#bytes += end - start;
    this.#pieces.push(new Uint8Array(bytes.subarray(start, end)));
    const isCutUp = this.#pieces.length > PIECES_MAX && this.#pieces.length * PIECE_BYTES_MIN > this.#bytes;
    if (this.#bytes <= this.#bytesMax && !isCutUp) return;
    // Close the whole connection: skipping this block would leave the HPACK dynamic table out of sync with the client's.
    throw new ConnectionError(
      ErrorCode.enhanceYourCalm,
      `header block above ${this.#bytesMax} bytes or in too many pieces`,
    );
  }

  whole(): Buffer {
    return Buffer.concat(this.#pieces);
  }
}

export class HeaderBlocks {
  /** Bytes of memory newly used for the last request's decoded headers. The value is 0 if the headers came from the cache. */
  freshBytes = 0;
  readonly #decoder: HpackDecoder;
  readonly #methods: MethodTable;
  readonly #listBytesMax: number;
  readonly #cache = new BlockCache<RequestHead>();

  constructor(limits: Limits, methods: MethodTable) {
    this.#decoder = new HpackDecoder(limits.headerListBytesMax);
    this.#methods = methods;
    this.#listBytesMax = limits.headerListBytesMax;
  }

  /** Decodes a request's header block. Returns undefined if the request is malformed. */
  request(block: Buffer, start: number, end: number): RequestHead | undefined {
    const decoder = this.#decoder;
    const cache = this.#cache;
    const before = decoder.generation;
    const known = cache.find(block, start, end, before);
    this.freshBytes = 0;
    if (known !== undefined) return known;
    const fields = decoder.decode(block, start, end);
    if (decoder.isTooLarge) return tooLargeHead(decoder.listBytes, this.#listBytesMax);
    this.freshBytes = decoder.listBytes;
    const head = parseRequestHead(fields, this.#methods);
    if (head !== undefined && decoder.generation === before) cache.add(block, start, end, before, head);
    return head;
  }

  /** Decodes a header block that does not start a request, such as trailers. */
  fields(block: Buffer, start: number, end: number): readonly string[] {
    return this.#decoder.decode(block, start, end);
  }
}
