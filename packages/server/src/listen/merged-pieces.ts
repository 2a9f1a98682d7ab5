/** Bounds the objects and the time that input in tiny pieces costs. */
import type { Socket } from 'node:net';
import type { Readable } from 'node:stream';
import { Turns } from '@quorate/grpc';
import { GatheredBytes } from './gathered-bytes.js';

/** Parsing has a line of its own, so that a flood of chunks does not hold up the costly requests of gRPC. */
const parsing = new Turns();

/**
 * Spreads parsing over turns of the event loop. One read can hold ten thousand chunks, and node:http would parse the
 * reads of all connections in one turn. Call this once node:http serves the socket.
 */
export function parseInTurns(socket: Socket): void {
  const parse = socket.listeners('data').at(-1) as (bytes: Buffer) => void;
  let isWaiting = false;
  const proceed = (): void => {
    isWaiting = false;
    // The read parses at once, so that the line sees what it has cost.
    socket.resume().read();
  };
  // A listener for data makes node:http give up its direct path from the socket to the parser.
  socket.off('data', parse).on('data', (bytes: Buffer) => {
    if (socket.destroyed) return;
    if (!isWaiting && parsing.admits(socket, bytes.length)) {
      const begunMs = performance.now();
      parse(bytes);
      parsing.spend(performance.now() - begunMs);
    } else {
      socket.pause().unshift(bytes);
      if (!isWaiting) parsing.wait(proceed);
      isWaiting = true;
    }
  });
}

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
