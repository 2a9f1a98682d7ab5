/**
 * A pass-through stream between the HTTP/2 session and the socket. A callback can veto each write.
 *
 * The client uses the veto to stop requests that depend on an expired lease. The check must be this late because Node.js buffers frames: if
 * the process stalls, a lease can expire while the request waits in that buffer.
 */
import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';

type Done = (error?: Error | null) => void;

export class Gate extends Duplex {
  readonly #socket: Socket;
  readonly #maySend: () => boolean;
  #isAsking = false;

  /** Calls `maySend` before each write. If the callback returns false, the data is dropped and the connection is closed. */
  constructor(socket: Socket, maySend: () => boolean) {
    super({ allowHalfOpen: false });
    this.#socket = socket;
    this.#maySend = (): boolean => {
      this.#isAsking = true;
      const may = maySend();
      this.#isAsking = false;
      return may;
    };
    socket.on('data', (chunk) => {
      if (!this.push(chunk)) socket.pause();
    });
    socket.once('end', () => this.push(null));
    socket.once('close', () => this.destroy());
  }

  /**
   * True if this stream holds data that is certain to be written. Data does not count while the `maySend` callback is still deciding
   * whether to allow the write.
   */
  get isBusy(): boolean {
    return !this.destroyed && !this.#isAsking && this.writableLength > 0;
  }

  override _read(): void {
    this.#socket.resume();
  }

  override _write(chunk: Uint8Array, _: BufferEncoding, done: Done): void {
    if (this.#maySend()) this.#socket.write(chunk, done);
    else this.destroy();
  }

  override _writev(chunks: readonly { readonly chunk: Uint8Array }[], done: Done): void {
    if (!this.#maySend()) {
      this.destroy();
      return;
    }
    this.#socket.cork();
    for (const [index, { chunk }] of chunks.entries()) {
      this.#socket.write(chunk, index === chunks.length - 1 ? done : undefined);
    }
    this.#socket.uncork();
  }

  override _destroy(error: Error | null, done: Done): void {
    this.#socket.destroy();
    done(error);
  }
}
