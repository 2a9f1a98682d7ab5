/** The connection to one endpoint. Opens an HTTP/2 session on first use, and opens a new session if the current one is lost. */
import type { OutgoingHttpHeaders } from 'node:http2';
import { type Request, Session, type SessionOwner } from './session.js';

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

  /** Starts a request. Throws if the connection is not open. */
  request(headers: OutgoingHttpHeaders, isCanceled: () => boolean): Request {
    if (this.#session === undefined) throw new Error('the connection is not open');
    return this.#session.request(headers, isCanceled);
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
    this.#session?.retire();
    this.#session = session;
  }
}
