/** Assembles a header block from HEADERS and CONTINUATION frames, within a size limit. */
import { ConnectionError, ErrorCode } from '../common/protocol.js';

/**
 * A header block is treated as an attack if it has more than PIECES_MAX fragments and their average size is below
 * PIECE_BYTES_MIN.
 */
const PIECES_MAX = 17;
const PIECE_BYTES_MIN = 1024;

/** An incomplete header block, awaiting CONTINUATION frames (RFC 9113 6.10). */
export class PartialHeaderBlock {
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

  get bytes(): number {
    return this.#bytes;
  }

  append(bytes: Buffer, start: number, end: number): void {
    this.#bytes += end - start;
    this.#pieces.push(new Uint8Array(bytes.subarray(start, end)));
    const isTooFragmented = this.#pieces.length > PIECES_MAX && this.#pieces.length * PIECE_BYTES_MIN > this.#bytes;
    if (this.#bytes <= this.#bytesMax && !isTooFragmented) return;
    // Close the whole connection: skipping this block would leave the HPACK dynamic table out of sync with the peer's.
    throw new ConnectionError(
      ErrorCode.enhanceYourCalm,
      `header block exceeds ${this.#bytesMax} bytes or has too many fragments`,
    );
  }

  concat(): Buffer {
    return Buffer.concat(this.#pieces);
  }
}
