/** An in-memory connection that stands in for the TLS connection of one HTTP/2 stream. See http2-requests.ts. */
import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';

export class StreamSocket extends Duplex {
  /** The Host and Origin checks and the page's cookies look for this property, as on a TLSSocket. */
  readonly encrypted = true;
  readonly remoteAddress: string | undefined;
  readonly remotePort: number | undefined;
  bytesWritten = 0;
  #otherEnd: StreamSocket = this;
  /** Completes the current write. It waits for the other end to read, which carries backpressure across. */
  #writeCallback: (() => void) | undefined;

  /** Returns both ends of a connection. Each reports the remote address of `real`. */
  static pair(real: Socket): readonly [StreamSocket, StreamSocket] {
    const ends = [new StreamSocket(real), new StreamSocket(real)] as const;
    [ends[1].#otherEnd, ends[0].#otherEnd] = ends;
    return ends;
  }

  private constructor({ remoteAddress, remotePort }: Socket) {
    super();
    this.remoteAddress = remoteAddress;
    this.remotePort = remotePort;
  }

  destroySoon(): void {
    this.end(() => this.destroy());
  }

  override _read(): void {
    this.#otherEnd.#completeWrite();
  }

  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    this.bytesWritten += chunk.length;
    // Deliver later, as a real socket does: node:http's parsers must not be re-entered.
    process.nextTick(() => {
      this.#writeCallback = done;
      if (chunk.length === 0 || this.#otherEnd.destroyed || this.#otherEnd.push(chunk)) this.#completeWrite();
    });
  }

  override _final(done: () => void): void {
    this.#otherEnd.push(null);
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    // After an orderly close, the other end may still read the bytes that it has buffered.
    if (this.writableFinished) this.#otherEnd.#completeWrite();
    else this.#otherEnd.destroy();
    done(error);
  }

  #completeWrite(): void {
    const written = this.#writeCallback;
    this.#writeCallback = undefined;
    written?.();
  }
}
