/** The connection to one endpoint. Opens an HTTP/2 session on first use, and opens a new session if the current one is lost. */
import type { CallOwner, GrpcCall, Request } from './grpc-call.js';
import { Session, type SessionOwner } from './session.js';

export class Connection {
  readonly origin: string;
  readonly #owner: SessionOwner;
  /** Session for new requests. */
  #session: Session | undefined;
  /** All sessions, including retired sessions that still have requests in flight. */
  readonly #sessions = new Set<Session>();
  #opening: Promise<void> | undefined;
  #isClosed = false;

  constructor(origin: string, owner: SessionOwner) {
    this.origin = origin;
    this.#owner = owner;
  }

  get isOpen(): boolean {
    return this.#session?.isOpen === true;
  }

  /** Resolves when requests can be sent. Rejects after the connect timeout. */
  open(): Promise<void> {
    if (this.isOpen) return Promise.resolve();
    this.#opening ??= this.#open().finally(() => {
      this.#opening = undefined;
    });
    return this.#opening;
  }

  /** Starts a call. The connection must be open. */
  start(request: Request, owner: CallOwner): GrpcCall {
    return (this.#session as Session).start(request, owner);
  }

  /** See Session.flushIfMany(). The caller's own call must be ready to end. */
  flushIfMany(): void {
    this.#session?.flushIfMany();
  }

  /** Ends all requests. Resolves when the sockets are closed. */
  async close(): Promise<void> {
    this.#isClosed = true;
    const sessions = [...this.#sessions];
    for (const session of sessions) session.destroy();
    await Promise.all(sessions.map(({ closed }) => closed));
  }

  async #open(): Promise<void> {
    if (this.#isClosed) throw new Error('the client is closed');
    const session = new Session(this.origin, this.#owner);
    this.#sessions.add(session);
    void session.closed.then(() => this.#sessions.delete(session));
    await session.ready;
    this.#session = session;
  }
}
