/** A raw HTTP/1.1 connection, for requests that a well-behaved client never sends. */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';

export class RawConnection {
  readonly socket: Socket;
  /** All text received so far. */
  received = '';
  readonly ended: Promise<unknown>;
  #wakeWaiter: (() => void) | undefined;

  private constructor(socket: Socket) {
    this.socket = socket;
    socket.on('data', (chunk: Buffer) => {
      this.received += chunk.toString('latin1');
      this.#wakeWaiter?.();
    });
    socket.on('error', () => {});
    this.ended = once(socket, 'close').then(() => this.#wakeWaiter?.());
  }

  static async open(address: string): Promise<RawConnection> {
    const socket = connect(Number(address.split(':').at(-1)), 'localhost');
    await once(socket, 'connect');
    return new RawConnection(socket);
  }

  write(text: string): void {
    this.socket.write(text);
  }

  /** Resolves once the received text matches the pattern. Rejects if the connection closes first. */
  async until(pattern: RegExp): Promise<string> {
    while (!pattern.test(this.received)) {
      if (this.socket.destroyed) throw new Error(`closed after: ${this.received}`);
      await new Promise<void>((resolve) => (this.#wakeWaiter = resolve));
    }
    return this.received;
  }
}

export async function waitFor(condition: () => boolean): Promise<void> {
  while (!condition()) await new Promise((resolve) => setImmediate(resolve));
}
