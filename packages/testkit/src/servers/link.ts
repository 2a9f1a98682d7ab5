/** A proxy in front of a server, which a test can make slow, silent or broken, like a network. */
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';

/** Interval at which received data is passed on. */
const STEP_MS = 10;

/**
 * A server's `host:port` or URL, or a function that chooses one for each new connection. Returning undefined drops that
 * connection.
 */
type Target = string | (() => string | undefined);

export class Link {
  /** The `host:port` at which clients connect to this proxy. */
  readonly endpoint: string;
  /** While true, the proxy holds back all data without notifying either side. */
  isSilent = false;
  /** Bandwidth limit for each direction of each connection. */
  bytesPerSecond: number = Infinity;
  /** Milliseconds by which all data is delayed. */
  delayMs = 0;
  /** Bytes that clients have sent. */
  bytesForth = 0;
  /** Bytes that the server has sent. */
  bytesBack = 0;
  /** Bytes that a client gets on one connection, which then ends. */
  bytesBackMax: number = Infinity;
  /** Largest chunk that passes. As with a wrong MTU, nothing after a larger one arrives on that connection. */
  chunkBytesMax: number = Infinity;
  /** Data recorded in both directions; undefined if recording is off. */
  kept: Buffer[] | undefined;
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();

  private constructor(server: Server, target: Target) {
    this.#server = server;
    this.endpoint = `127.0.0.1:${(server.address() as AddressInfo).port}`;
    server.on('connection', (near) => {
      const address = typeof target === 'string' ? target : target();
      if (address === undefined) {
        near.destroy();
        return;
      }

      const { hostname } = new URL(address.includes('://') ? address : `tcp://${address}`);
      const far = connect(Number(address.split(':').at(-1)), hostname.replaceAll(/[[\]]/g, ''));
      near.on('data', (chunk) => (this.bytesForth += chunk.length));
      far.on('data', (chunk) => (this.bytesBack += chunk.length));

      for (const [from, to] of [
        [near, far],
        [far, near],
      ] as const) {
        this.#sockets.add(from.setNoDelay());
        from.on('error', () => undefined);
        from.once('close', () => this.#sockets.delete(from));
        this.#carry(from, to, from === far ? this.bytesBackMax : Infinity);
      }
    });
  }

  static async to(target: Target): Promise<Link> {
    const server = createServer();
    await new Promise<void>((resolve) => {
      server.listen(0, '127.0.0.1', resolve);
    });
    return new Link(server, target);
  }

  /** Number of open connections. */
  get connections(): number {
    return this.#sockets.size / 2;
  }

  /** Breaks every connection. */
  cut(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  async close(): Promise<void> {
    this.cut();
    await new Promise<void>((resolve) => {
      this.#server.close(() => resolve());
    });
  }

  #carry(from: Socket, to: Socket, bytesMax: number): void {
    const waiting: { readonly chunk: Buffer; readonly dueMs: number }[] = [];
    let isBlocked = false;
    from.on('data', (chunk) => {
      isBlocked ||= chunk.length > this.chunkBytesMax;
      if (isBlocked) return;

      this.kept?.push(chunk);
      waiting.push({ chunk, dueMs: performance.now() + this.delayMs });
      // Read one chunk at a time. The rest waits in the kernel's buffers, as on a real slow network.
      if (Number.isFinite(this.bytesPerSecond)) from.pause();
    });

    const timer = setInterval(() => {
      let budget = this.isSilent ? 0 : (this.bytesPerSecond * STEP_MS) / 1000;
      while (budget > 0) {
        const [first] = waiting;
        if (first === undefined || first.dueMs > performance.now()) break;
        waiting.shift();
        const part = first.chunk.subarray(0, Math.min(budget, first.chunk.length));
        if (part.length < first.chunk.length) waiting.unshift({ ...first, chunk: first.chunk.subarray(part.length) });
        budget -= part.length;

        const roomBytes = bytesMax - to.bytesWritten;
        if (part.length < roomBytes) to.write(part);
        else if (roomBytes > 0) to.end(part.subarray(0, roomBytes));
      }
      if (waiting.length === 0) from.resume();
    }, STEP_MS);

    from.once('close', () => {
      clearInterval(timer);
      // A silent network hides disconnects too.
      if (this.isSilent) return;
      // A member that responds to a peer's query closes at once, so its last bytes are still here.
      for (const { chunk } of waiting) if (to.writable) to.write(chunk);
      to.destroy();
    });
  }
}
