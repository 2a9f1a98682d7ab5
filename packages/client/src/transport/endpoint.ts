/**
 * The connections to one address. A new connection is opened when the others are lost or saturated with long-lived
 * calls.
 *
 * An address is not a member: behind a load balancer, or under a name with changing addresses, the next connection may
 * reach another one. So redial() looks for a healthy member at the same address.
 */
import { backoffMs, jittered } from '@quorate/common/backoff';
import { Connection, type ConnectionDependencies } from './connection.js';

/**
 * Minimum time between two redials. It doubles with consecutive redials, to spare a single struggling server a
 * reconnection storm.
 */
const REDIAL_MS = 125;
const REDIAL_MS_MAX = 2_000;

type OnUnresponsive = () => void;

export class Endpoint {
  readonly origin: string;
  readonly #deps: ConnectionDependencies;
  readonly #onUnresponsive: OnUnresponsive | undefined;
  /** The connection for new requests. */
  #current: Connection | undefined;
  /** The connections that carry calls, including retired ones. */
  readonly #activeConnections = new Set<Connection>();
  /** Every connection with a socket, also before its first use. */
  readonly #allConnections = new Set<Connection>();
  #opening: Promise<Connection> | undefined;
  #dialCount = 0;
  /** Number of connection attempts since the last successful one. */
  #dialsSinceSuccess = 0;
  #redialCount = 0;
  #nextRedialAtMs = 0;
  #isClosed = false;

  /** Without `onUnresponsive`, the connections do not run their UnresponsiveDetector. */
  constructor(origin: string, deps: ConnectionDependencies, onUnresponsive?: OnUnresponsive) {
    this.origin = origin;
    this.#deps = deps;
    this.#onUnresponsive = onUnresponsive;
  }

  /** An open connection, if there is one. */
  get ready(): Connection | undefined {
    // A connection that was saturated may have free streams again.
    if (this.#current?.isOpen !== true) this.#current = [...this.#activeConnections].find(({ isOpen }) => isOpen);
    return this.#current;
  }

  get isUnresponsive(): boolean {
    return [...this.#activeConnections].some(({ isUnresponsive, isRetired }) => isUnresponsive && !isRetired);
  }

  /**
   * Lets the calls on an unresponsive member fail over. This includes connections with only idle watches, which have
   * not noticed yet.
   */
  offerFailover(): void {
    const { isUnresponsive } = this;
    const left = [...this.#activeConnections].filter(({ isRetired }) => isUnresponsive || isRetired);
    if (left.some((one) => one.isUnresponsive)) for (const connection of left) connection.offerFailover();
  }

  /** Resolves when requests can be sent. Rejects after the connect timeout. */
  open(): Promise<Connection> {
    const { ready } = this;
    if (ready !== undefined) return Promise.resolve(ready);
    this.#opening ??= this.#dial()
      .then((connection) => this.#activate(connection))
      .finally(() => {
        this.#opening = undefined;
      });
    return this.#opening;
  }

  /** Opens a connection that is not shared with other calls. The caller must call retire() on it. */
  openDedicated(): Promise<Connection> {
    return this.#dial();
  }

  /**
   * Dials again, and replaces the present connections if the new one is better. Resolves with whether it has replaced
   * them.
   */
  async redial(): Promise<boolean> {
    const old =
      [...this.#activeConnections].find(({ isUnresponsive, isRetired }) => isUnresponsive && !isRetired) ?? this.ready;
    if (old === undefined || !this.#tryBeginRedial()) return false;

    const fresh = await this.#dial().catch(() => undefined);
    if (fresh === undefined) return false;
    // The old connection stays until the new one has had a response, because a member at its connection limit accepts a
    // connection and refuses its requests.
    if (!(await this.#deps.probe(fresh)) || !shouldReplace(fresh, old)) {
      fresh.destroy();
      return false;
    }

    for (const connection of this.#activeConnections) connection.retire();
    this.#activate(fresh);
    return true;
  }

  /** Ends all requests. Resolves when the sockets are closed. */
  async close(): Promise<void> {
    this.#isClosed = true;
    const connections = [...this.#allConnections];
    for (const connection of connections) connection.destroy();
    await Promise.all(connections.map(({ closed }) => closed));
  }

  /** Returns whether a redial is due, and if so sets the time of the next. */
  #tryBeginRedial(): boolean {
    const nowMs = performance.now();
    if (nowMs < this.#nextRedialAtMs) return false;
    if (nowMs > this.#nextRedialAtMs + 2 * REDIAL_MS_MAX) this.#redialCount = 0;
    this.#nextRedialAtMs = nowMs + jittered(backoffMs(this.#redialCount++, REDIAL_MS, REDIAL_MS_MAX), Math.random());
    return true;
  }

  async #dial(): Promise<Connection> {
    if (this.#isClosed) throw new Error('the client is closed');

    // Node.js gives up on an address after 250 ms if the name has another, so a distant member needs a longer timeout
    // on every second attempt.
    const addressMs =
      this.#dialsSinceSuccess++ % 2 === 1 ? Math.ceil(this.#deps.settings.connectTimeoutMs / 2) : undefined;
    const connection = new Connection(
      this.origin,
      { dials: this.#dialCount++, addressTimeoutMs: addressMs },
      this.#deps,
      this.#onUnresponsive,
    );

    this.#allConnections.add(connection);
    void connection.closed.then(() => {
      this.#allConnections.delete(connection);
      this.#activeConnections.delete(connection);
    });

    await connection.ready;
    this.#dialsSinceSuccess = 0;
    this.#deps.connected?.();
    return connection;
  }

  #activate(connection: Connection): Connection {
    this.#activeConnections.add(connection);
    this.#current = connection;
    return connection;
  }
}

/** Returns whether calls should move from a failed connection to one that has just responded at the same address. */
function shouldReplace(fresh: Connection, old: Connection): boolean {
  if (old.isRetired) return false;
  const areKnown = old.memberId !== undefined && fresh.memberId !== undefined;
  const isOther = areKnown && fresh.memberId !== old.memberId;
  // If the same member responds on a new connection only, the network has dropped the old one, or the ping is stuck
  // behind a slow upload.
  if (old.isUnresponsive) return isOther || !old.isUploading;
  return old.hasFailedCall && (isOther || !areKnown);
}
