/** An in-memory connection that stands in for the TLS connection of one HTTP/2 stream. See http2-requests.ts. */
import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';

export class StreamSocket extends Duplex {
  /** The Host and Origin checks and the page's cookies look for this property, as on a TLSSocket. */
  readonly encrypted = true;
  readonly remoteAddress: string | undefined;
  readonly remotePort: number | undefined;
  bytesWritten = 0;
  #other: StreamSocket = this;
  /** Completes the current write. It waits for the other end to read, which carries backpressure across. */
  #written: (() => void) | undefined;

  /** Returns both ends of a connection. Each reports the remote address of `real`. */
  static pair(real: Socket): readonly [StreamSocket, StreamSocket] {
    const ends = [new StreamSocket(real), new StreamSocket(real)] as const;
    [ends[1].#other, ends[0].#other] = ends;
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
    this.#other.#completeWrite();
  }

  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    this.bytesWritten += chunk.length;
    // Deliver later, as a real socket does: node:http's parsers must not be re-entered.
    process.nextTick(() => {
      this.#written = done;
      if (chunk.length === 0 || this.#other.destroyed || this.#other.push(chunk)) this.#completeWrite();
    });
  }

  override _final(done: () => void): void {
    this.#other.push(null);
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    // After an orderly close, the other end may still read the bytes that it has buffered.
    if (this.writableFinished) this.#other.#completeWrite();
    else this.#other.destroy();
    done(error);
  }

  #completeWrite(): void {
    const written = this.#written;
    this.#written = undefined;
    written?.();
  }
}
