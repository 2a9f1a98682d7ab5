/** The connection to one endpoint. Opens an HTTP/2 session on first use, and opens a new session if the current one is lost or crowded. */
import type { CallOwner, GrpcCall, Request } from './grpc-call.js';
import { Session, type SessionOwner } from './session.js';

export class Connection {
  readonly origin: string;
  readonly #owner: SessionOwner;
  readonly #onSilence: ((silentMs: number) => void) | undefined;
  /** Session for new requests. */
  #session: Session | undefined;
  /** All sessions, including retired sessions that still have requests in flight. */
  readonly #sessions = new Set<Session>();
  #opening: Promise<void> | undefined;
  #isClosed = false;

  /** Without `onSilence`, the connection does not look for silence. */
  constructor(origin: string, owner: SessionOwner, onSilence?: (silentMs: number) => void) {
    this.origin = origin;
    this.#owner = owner;
    this.#onSilence = onSilence;
  }

  get isOpen(): boolean {
    if (this.#session?.isOpen === true) return true;
    // A session that was crowded may have room again.
    const roomy = [...this.#sessions].find(({ isOpen }) => isOpen);
    this.#session = roomy ?? this.#session;
    return roomy !== undefined;
  }

  get isCrowded(): boolean {
    return this.#session?.isCrowded === true;
  }

  get isSilent(): boolean {
    for (const session of this.#sessions) if (session.isSilent) return true;
    return false;
  }

  offerToLeave(silentMs: number): void {
    for (const session of this.#sessions) session.offerToLeave(silentMs);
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
    const session = new Session(this.origin, this.#owner, this.#onSilence);
    this.#sessions.add(session);
    void session.closed.then(() => this.#sessions.delete(session));
    await session.ready;
    this.#session = session;
  }
}
