/** Limits the memory and CPU time that input takes, if it comes in tiny chunks or on thousands of connections. */
import type { Socket } from 'node:net';
import type { Readable } from 'node:stream';
import { EventLoopBudget } from '@quorate/grpc/serving';
import { GatheredBytes } from './gathered-bytes.js';

/** Parsing has its own time budget and wait queue, so that a flood of chunks does not delay expensive gRPC requests. */
const parseBudget = new EventLoopBudget();
/** Milliseconds that closing a connection takes. The work happens in later callbacks, so it cannot be measured. */
const CLOSE_MS = 0.05;

type DataListener = (bytes: Buffer) => void;

/** Throttles node:http's parser. Call this once node:http serves the socket. */
export function throttleParsing(socket: Socket): void {
  const parse = socket.listeners('data').at(-1) as DataListener;
  // A listener for data makes node:http give up its direct path from the socket to the parser.
  socket.off('data', parse).on('data', throttled(socket, parse));
}

/**
 * Wraps a socket's listener for data, so that parsing is spread over iterations of the event loop. One read can hold
 * ten thousand chunks, and Node.js reads all connections in one iteration. Input that must wait goes back into the
 * socket, which emits it again.
 */
export function throttled(socket: Socket, parse: DataListener): DataListener {
  let isWaiting = false;
  const proceed = (): void => {
    isWaiting = false;
    // read() parses synchronously, so the time is charged before the next waiter runs.
    socket.resume().read();
  };

  return (bytes) => {
    if (socket.destroyed) return;
    if (!isWaiting && parseBudget.admits(socket, bytes.length)) {
      const begunMs = performance.now();
      parse(bytes);
      parseBudget.spend(performance.now() - begunMs);
    } else {
      socket.pause().unshift(bytes);
      if (!isWaiting) parseBudget.wait(proceed);
      isWaiting = true;
    }
  };
}

/**
 * Like throttled(), for a step that sets up or ends a connection. Thousands of connections may send their first bytes
 * at once, or close at once.
 */
export function throttledStep(socket: Socket, step: () => void): () => void {
  let isWaiting = false;
  const proceed = (): void => {
    if (socket.destroyed) return;
    isWaiting = !parseBudget.admits(socket, 0);
    if (isWaiting) return parseBudget.wait(proceed);

    const begunMs = performance.now();
    step();
    parseBudget.spend(performance.now() - begunMs);
  };
  return () => void (isWaiting || proceed());
}

/** Throttles the end of a socket's input, at which the server closes the connection. */
export function throttleEnd(socket: Socket): void {
  const push = socket.push.bind(socket);
  socket.push = (bytes: Uint8Array | null): boolean => {
    if (bytes !== null) return push(bytes);
    throttledStep(socket, () => {
      push(null);
      socket.read(0);
      parseBudget.spend(CLOSE_MS);
    })();
    return false;
  };
}

/** The part of a socket's handle that stops its reads. `reading` is what the socket itself wants. */
interface ReadHandle {
  readonly reading?: boolean;
  readStart?(): void;
  readStop?(): void;
}

/** Maximum TLS records of all connections in one event loop iteration. They take about 10 ms. */
const ITERATION_RECORDS_MAX = 2_000;

function handleOf(socket: Socket): ReadHandle | undefined {
  return (socket as { _handle?: ReadHandle | null })._handle ?? undefined;
}

/**
 * Spreads the decryption of TLS records over iterations of the event loop. One read can hold thousands of them, and
 * Node.js decrypts them all, even for a paused socket. So once an iteration reaches its limit, all sockets stop reading
 * before another one can add more.
 */
export class TlsRecordThrottle {
  /** The sockets that read again in the next event loop iteration. */
  readonly #sockets = new Set<Socket>();
  /**
   * The sockets that exceeded an iteration's limit. Only one resumes in each iteration, so that other sockets overtake
   * a flood.
   */
  readonly #waitQueue = new Set<Socket>();
  #records = 0;
  #isScheduled = false;

  add(socket: Socket): void {
    this.#sockets.add(socket);
    socket.once('close', () => void (this.#sockets.delete(socket) || this.#waitQueue.delete(socket)));
    const push = socket.push.bind(socket);
    socket.push = (record: Uint8Array | null): boolean => {
      this.#count(socket);
      return push(record);
    };
  }

  #count(socket: Socket): void {
    this.#records += 1;
    this.#schedule();
    if (this.#records === ITERATION_RECORDS_MAX) for (const other of this.#sockets) handleOf(other)?.readStop?.();
    if (this.#records < ITERATION_RECORDS_MAX) return;
    handleOf(socket)?.readStop?.();
    if (this.#sockets.delete(socket)) this.#waitQueue.add(socket);
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    setImmediate(() => {
      const stopped = this.#records < ITERATION_RECORDS_MAX ? [] : [...this.#sockets];
      this.#records = 0;
      this.#isScheduled = false;

      const [next] = this.#waitQueue;
      if (next !== undefined) {
        this.#waitQueue.delete(next);
        this.#sockets.add(next);
        stopped.push(next);
        this.#schedule();
      }

      for (const handle of stopped.map(handleOf)) if (handle?.reading === true) handle.readStart?.();
    });
  }
}

/**
 * Makes a stream of bytes merge the pieces that arrive while it has unread ones. A stream bounds its buffer in bytes,
 * but keeps an object of about 200 bytes for each piece, and a client chooses their size. Pausing does not help,
 * because a parser finishes its current read.
 *
 * Pieces wait here only while the stream's own buffer is not empty, so a later read is sure to fetch them.
 */
export function coalesceChunks(stream: Readable): void {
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
