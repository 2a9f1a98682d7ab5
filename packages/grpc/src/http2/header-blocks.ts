/** Decodes header blocks into requests. A cache avoids decoding identical blocks twice. */

import type { Limits } from '../common/options.js';
import type { MethodTable } from '../grpc/method-table.js';
import { parseRequestHead, type RequestHead, tooLargeHead } from '../grpc/request-head.js';
import { BlockCache } from '../hpack/block-cache.js';
import { HpackDecoder } from '../hpack/decoder.js';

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
