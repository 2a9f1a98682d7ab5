/**
 * Encodes and decodes the snapshot file format without doing any I/O, so it works for both files and streams. The
 * decoder accepts chunks of any size.
 *
 *     header (snapshot-header.ts) | blocks, with checksums chained from the header on (blocks.ts) | end block
 */

import type { Platform } from '@quorate/io';
import type { SnapshotMetadata } from '@quorate/raft';
import {
  BLOCK_BYTES_MAX,
  BLOCK_END_BYTES,
  BLOCK_HEADER_BYTES,
  blockChain,
  blockEnd,
  blockHeader,
  blockLength,
  blockMatches,
  blockTotal,
  dataChecksum,
} from './blocks.js';
import { WalError } from './errors.js';
import {
  type ClusterAndMemberIds,
  encodeSnapshotHeader,
  readSnapshotHeader,
  SNAPSHOT_PREFIX_BYTES,
  type SnapshotHeader,
  snapshotHeaderBytes,
} from './snapshot-header.js';

/** Maximum number of extra bytes, such as a digest, that may follow the end block. */
const TRAILER_BYTES_MAX = 1024;

/** Wraps a serialized state in the snapshot file format. */
export class SnapshotFramer {
  readonly header: Uint8Array;
  readonly #platform: Platform;
  #chain: number;
  #totalBytes = 0;

  constructor(platform: Platform, ids: ClusterAndMemberIds, metadata: SnapshotMetadata) {
    this.#platform = platform;
    this.header = encodeSnapshotHeader(platform, ids, metadata);
    this.#chain = platform.crc32(this.header, 0);
  }

  /**
   * Encodes the next chunk of state as checksummed blocks. The result contains views into `chunk`. `checksum` is its
   * CRC-32, if known.
   */
  blocks(chunk: Uint8Array, checksum?: number): Uint8Array[] {
    const framed: Uint8Array[] = [];
    for (let from = 0; from < chunk.length; from += BLOCK_BYTES_MAX) {
      const block = chunk.subarray(from, Math.min(from + BLOCK_BYTES_MAX, chunk.length));
      const header = blockHeader(
        this.#platform,
        block,
        this.#chain,
        block.length === chunk.length ? checksum : undefined,
      );
      this.#chain = blockChain(header);
      framed.push(header, block);
    }

    this.#totalBytes += chunk.length;
    return framed;
  }

  end(): Uint8Array {
    return blockEnd(this.#platform, this.#totalBytes, this.#chain);
  }
}

/**
 * Decodes the output of a SnapshotFramer. On invalid input, it throws a WalError (`corrupt` or `version`) with the
 * stream's name and the offset. The decoder cannot be used after that.
 *
 * Each part of the stream gives the length of the next. The decoder copies a part only if it is split across chunks.
 * Copying every part would create gigabytes of garbage, and collecting that would take longer than all the other work.
 */
export class SnapshotUnframer {
  readonly #platform: Platform;
  readonly #name: string;
  readonly #onBlock: (block: Uint8Array, checksum: number) => void;
  /** The function that parses the next part of the stream. That part is #wantedBytes long. */
  #read: (part: Uint8Array) => void = (part) => this.#readPrefix(part);
  #wantedBytes: number = SNAPSHOT_PREFIX_BYTES;
  /** Buffer for an incomplete header or block, or for the trailer. The first #bufferedBytes are filled. */
  #buffer: Uint8Array = new Uint8Array(0);
  #bufferedBytes = 0;
  /** Offset of the next part in the stream. */
  #offset = 0;
  #header: SnapshotHeader | undefined;
  #chain = 0;
  #totalBytes = 0;
  #hasEnded = false;

  /**
   * The callback receives each block of the state with its CRC-32, and must copy any bytes that it keeps. Do not trust
   * the data until finish() succeeds.
   */
  constructor(platform: Platform, name: string, onBlock: (block: Uint8Array, checksum: number) => void) {
    this.#platform = platform;
    this.#name = name;
    this.#onBlock = onBlock;
  }

  push(chunk: Uint8Array): void {
    let at = 0;
    while (!this.#hasEnded) {
      const missing = this.#wantedBytes - this.#bufferedBytes;
      if (chunk.length - at < missing) break;

      const end = at + missing;
      let part = chunk.subarray(at, end);
      if (this.#bufferedBytes > 0) {
        this.#appendToBuffer(part);
        part = this.#buffer.subarray(0, this.#bufferedBytes);
        this.#bufferedBytes = 0;
      }

      at = end;
      this.#read(part);
      this.#offset += part.length;
    }

    if (this.#hasEnded && this.#bufferedBytes + chunk.length - at > TRAILER_BYTES_MAX) {
      throw this.#corrupt('unexpected data after the end of the snapshot');
    }
    this.#appendToBuffer(chunk.subarray(at));
  }

  /** The snapshot header, or undefined until it has arrived. */
  get header(): SnapshotHeader | undefined {
    return this.#header;
  }

  /**
   * Returns the snapshot header. Its `trailer` property holds any bytes that followed the end block. Throws if the
   * stream is incomplete.
   */
  finish(): SnapshotHeader & { readonly trailer: Uint8Array } {
    if (!this.#hasEnded || this.#header === undefined) throw this.#corrupt('unexpected end of stream');
    return { ...this.#header, trailer: this.#buffer.slice(0, this.#bufferedBytes) };
  }

  #appendToBuffer(bytes: Uint8Array): void {
    const end = this.#bufferedBytes + bytes.length;
    if (end > this.#buffer.length) {
      // Grow only as bytes arrive, so that a corrupt length field cannot cause a huge allocation.
      const grown = new Uint8Array(Math.max(end, 2 * this.#buffer.length));
      grown.set(this.#buffer.subarray(0, this.#bufferedBytes));
      this.#buffer = grown;
    }
    this.#buffer.set(bytes, this.#bufferedBytes);
    this.#bufferedBytes = end;
  }

  #expect(bytes: number, read: (part: Uint8Array) => void): void {
    this.#wantedBytes = bytes;
    this.#read = read;
  }

  #readPrefix(prefix: Uint8Array): void {
    // Copy with the constructor: the chunk may be a Buffer, and Buffer.slice() does not copy.
    const start = new Uint8Array(prefix);
    const restBytes = snapshotHeaderBytes(this.#name, start) - start.length;
    this.#expect(restBytes, (rest) => this.#readHeader(concat(start, rest)));
  }

  #readHeader(header: Uint8Array): void {
    this.#header = readSnapshotHeader(this.#platform, this.#name, header);
    this.#chain = this.#platform.crc32(header, 0);
    this.#expect(BLOCK_HEADER_BYTES, this.#readBlockHeader);
  }

  readonly #readBlockHeader = (part: Uint8Array): void => {
    const length = blockLength(part);
    if (length > BLOCK_BYTES_MAX) throw this.#corrupt(`invalid block length: ${length} bytes`);
    const header = new Uint8Array(part);
    this.#expect(length === 0 ? BLOCK_END_BYTES - BLOCK_HEADER_BYTES : length, (body) => this.#readBlock(header, body));
  };

  #readBlock(header: Uint8Array, body: Uint8Array): void {
    if (!blockMatches(this.#platform, header, body, this.#chain)) throw this.#corrupt('block checksum does not match');
    if (blockLength(header) === 0) {
      if (blockTotal(body) !== this.#totalBytes) throw this.#corrupt('blocks are missing');
      this.#hasEnded = true;
      return;
    }
    const checksum = dataChecksum(this.#platform, header, this.#chain);
    this.#chain = blockChain(header);
    this.#totalBytes += body.length;
    this.#expect(BLOCK_HEADER_BYTES, this.#readBlockHeader);
    this.#onBlock(body, checksum);
  }

  #corrupt(detail: string): WalError {
    return new WalError('corrupt', this.#name, this.#offset, detail);
  }
}

function concat(first: Uint8Array, second: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(first.length + second.length);
  bytes.set(first);
  bytes.set(second, first.length);
  return bytes;
}
