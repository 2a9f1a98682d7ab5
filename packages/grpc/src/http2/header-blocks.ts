/** Decodes header blocks into requests. A cache avoids decoding identical blocks twice. */

import type { ServerLimits } from '../common/options.js';
import type { MethodTable } from '../grpc/method-table.js';
import { parseRequestHead, type RequestHead, tooLargeHead } from '../grpc/request-head.js';
import { BlockCache } from '../hpack/block-cache.js';
import { HpackDecoder, STRING_BYTES } from '../hpack/decoder.js';

/** Bytes of a RequestHead with its Metadata and an empty list of fields. */
const HEAD_BYTES = 256;
/** Heap bytes per array element for a header name or value, including the array's spare capacity. */
const SLOT_BYTES = 12;

interface CachedHead {
  readonly head: RequestHead;
  readonly heapBytes: number;
}

export type HeadSize = Readonly<Pick<HeaderBlocks, 'freshBytes' | 'heapBytes'>>;

export class HeaderBlocks {
  /**
   * Bytes of memory newly used for the last request's decoded headers. The value is 0 if the headers came from the
   * cache.
   */
  freshBytes = 0;
  /**
   * Upper bound on the heap bytes that the last request's headers keep alive. Cached headers count too, because a call
   * can outlast the cache.
   */
  heapBytes = 0;
  readonly #decoder: HpackDecoder;
  readonly #methods: MethodTable;
  readonly #listBytesMax: number;
  readonly #cache = new BlockCache<CachedHead>();

  constructor(limits: ServerLimits, methods: MethodTable) {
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
    this.heapBytes = known?.heapBytes ?? 0;
    if (known !== undefined) return known.head;

    const fields = this.fields(block, start, end);
    if (decoder.isTooLarge) return tooLargeHead(decoder.listBytes, this.#listBytesMax);
    this.freshBytes = decoder.listBytes;
    const head = parseRequestHead(fields, this.#methods);
    const heapBytes = decoder.listBytes + STRING_BYTES * fields.length;
    this.heapBytes = heapBytes;

    // A rejected request is not cached, because its error message may quote a long header.
    if (head !== undefined && head.refusal === undefined && decoder.generation === before) {
      const ownBytes = HEAD_BYTES + SLOT_BYTES * fields.length + decoder.literalBytes;
      cache.add(block, start, end, before, { head, heapBytes }, ownBytes);
    }
    return head;
  }

  /** Decodes a header block without the cache, as for trailers. */
  fields(block: Buffer, start: number, end: number): readonly string[] {
    const fields = this.#decoder.decode(block, start, end);
    this.#cache.expire(this.#decoder.generation);
    return fields;
  }
}
