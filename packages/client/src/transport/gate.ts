/**
 * A pass-through stream between the HTTP/2 session and the socket that lets a callback veto each write.
 *
 * Node.js buffers frames and writes them later. Without this check, a process that stalls in between could send a request
 * after the lease that the request depends on has expired.
 */
import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';

type Done = (error?: Error | null) => void;

export class Gate extends Duplex {
  readonly #socket: Socket;
  readonly #maySend: () => boolean;
  #isAsking = false;

  /** `maySend` is called before each write. If it returns false, the connection ends and the data is dropped. */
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
   * True if this stream has buffered data that is already committed to being written. False while `maySend` runs, because that callback can
   * still cancel the write.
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
