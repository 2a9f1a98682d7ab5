/**
 * The connections to one address. A new connection is opened when the others are lost or saturated with long-lived calls.
 *
 * An address is not a member: behind a load balancer, or under a name with changing addresses, the next connection may reach another one.
 * So redial() looks for a healthy member at the same address.
 */
import { backoffMs, jittered } from '@quorate/api/common';
import { Connection, type ConnectionOwner } from './connection.js';

/** Minimum time between two redials. It doubles with consecutive redials, to spare a single struggling server a reconnection storm. */
const REDIAL_MS = 125;
const REDIAL_MS_MAX = 2_000;

type OnSilence = () => void;

export class Endpoint {
  readonly origin: string;
  readonly #owner: ConnectionOwner;
  readonly #onSilence: OnSilence | undefined;
  /** The connection for new requests. */
  #current: Connection | undefined;
  /** The connections that carry calls, including retired ones. */
  readonly #used = new Set<Connection>();
  /** Every connection with a socket, also before its first use. */
  readonly #dialed = new Set<Connection>();
  #opening: Promise<Connection> | undefined;
  #dials = 0;
  /** Number of connection attempts since the last successful one. */
  #vainDials = 0;
  #redials = 0;
  #redialDueMs = 0;
  #isClosed = false;

  /** Without `onUnresponsive`, the connections do not run their UnresponsiveDetector. */
  constructor(origin: string, owner: ConnectionOwner, onSilence?: OnSilence) {
    this.origin = origin;
    this.#owner = owner;
    this.#onSilence = onSilence;
  }

  /** An open connection, if there is one. */
  get ready(): Connection | undefined {
    // A connection that was saturated may have free streams again.
    if (this.#current?.isOpen !== true) this.#current = [...this.#used].find(({ isOpen }) => isOpen);
    return this.#current;
  }

  get isSilent(): boolean {
    return [...this.#used].some(({ isSilent, isRetired }) => isSilent && !isRetired);
  }

  /** Lets the calls on an unresponsive member fail over. This includes connections with only idle watches, which have not noticed yet. */
  offerToLeave(): void {
    const { isSilent } = this;
    const left = [...this.#used].filter(({ isRetired }) => isSilent || isRetired);
    if (left.some((one) => one.isSilent)) for (const connection of left) connection.offerToLeave();
  }

  /** Resolves when requests can be sent. Rejects after the connect timeout. */
  open(): Promise<Connection> {
    const { ready } = this;
    if (ready !== undefined) return Promise.resolve(ready);
    this.#opening ??= this.#dial()
      .then((connection) => this.#use(connection))
      .finally(() => {
        this.#opening = undefined;
      });
    return this.#opening;
  }

  /** Opens a connection that is not shared with other calls. The caller must call retire() on it. */
  apart(): Promise<Connection> {
    return this.#dial();
  }

  /** Dials again, and replaces the present connections if the new one is better. Resolves with whether it has replaced them. */
  async redial(): Promise<boolean> {
    const old = [...this.#used].find(({ isSilent, isRetired }) => isSilent && !isRetired) ?? this.ready;
    if (old === undefined || !this.#takeRedial()) return false;
    const fresh = await this.#dial().catch(() => undefined);
    if (fresh === undefined) return false;
    // The old connection stays until the new one has had a response, because a member at its connection limit accepts a connection and
    // refuses its requests.
    if (!(await this.#owner.probe(fresh)) || !isBetter(fresh, old)) {
      fresh.destroy();
      return false;
    }
    for (const connection of this.#used) connection.retire();
    this.#use(fresh);
    return true;
  }

  /** Ends all requests. Resolves when the sockets are closed. */
  async close(): Promise<void> {
    this.#isClosed = true;
    const connections = [...this.#dialed];
    for (const connection of connections) connection.destroy();
    await Promise.all(connections.map(({ closed }) => closed));
  }

  /** Returns whether a redial is due, and if so sets the time of the next. */
  #takeRedial(): boolean {
    const nowMs = performance.now();
    if (nowMs < this.#redialDueMs) return false;
    if (nowMs > this.#redialDueMs + 2 * REDIAL_MS_MAX) this.#redials = 0;
    this.#redialDueMs = nowMs + jittered(backoffMs(this.#redials++, REDIAL_MS, REDIAL_MS_MAX), Math.random());
    return true;
  }

  async #dial(): Promise<Connection> {
    if (this.#isClosed) throw new Error('the client is closed');
    // Node.js gives up on an address after 250 ms if the name has another, so a distant member needs a longer timeout on every second
    // attempt.
    const addressMs = this.#vainDials++ % 2 === 1 ? Math.ceil(this.#owner.settings.connectTimeoutMs / 2) : undefined;
    const connection = new Connection(this.origin, { dials: this.#dials++, addressMs }, this.#owner, this.#onSilence);
    this.#dialed.add(connection);
    void connection.closed.then(() => {
      this.#dialed.delete(connection);
      this.#used.delete(connection);
    });
    await connection.ready;
    this.#vainDials = 0;
    return connection;
  }

  #use(connection: Connection): Connection {
    this.#used.add(connection);
    this.#current = connection;
    return connection;
  }
}

/** Returns whether calls should move from a failed connection to one that has just responded at the same address. */
function isBetter(fresh: Connection, old: Connection): boolean {
  if (old.isRetired) return false;
  const areKnown = old.memberId !== undefined && fresh.memberId !== undefined;
  const isOther = areKnown && fresh.memberId !== old.memberId;
  // If the same member responds on a new connection only, the network has dropped the old one, or the ping is stuck behind a slow upload.
  if (old.isSilent) return isOther || !old.isUploading;
  return old.isAvoided && (isOther || !areKnown);
}
