/** Bounds the objects that unread input costs. */
import type { Readable } from 'node:stream';
import { GatheredBytes } from './gathered-bytes.js';

/**
 * Makes a stream of bytes merge the pieces that arrive while it has unread ones. A stream bounds its buffer in bytes, but keeps an object
 * of about 200 bytes for each piece, and a client chooses their size. Pausing does not help, because a parser finishes its current read.
 *
 * Pieces wait here only while the stream's own buffer is not empty, so a later read is sure to fetch them.
 */
export function mergePieces(stream: Readable): void {
  const push = stream.push.bind(stream);
  const read = stream.read.bind(stream);
  let waiting: GatheredBytes | undefined;
  const flush = (): void => {
    const bytes = waiting?.take();
    waiting = undefined;
    if (bytes !== undefined) push(bytes);
  };
  stream.push = (piece: Uint8Array | null): boolean => {
    if (piece === null || stream.readableLength === 0) {
      flush();
      return push(piece);
    }
    waiting ??= new GatheredBytes();
    waiting.push(piece);
    const hasRoom = stream.readableLength + waiting.length < stream.readableHighWaterMark;
    if (waiting.length >= stream.readableHighWaterMark) flush();
    return hasRoom;
  };
  stream.read = (size?: number): unknown => {
    // A stream calls read(0) by itself to fill its buffer, which takes nothing out.
    if (size !== 0) flush();
    return read(size);
  };
}
