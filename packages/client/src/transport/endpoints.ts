/** Endpoint failover. All calls use the same endpoint until it fails. Concurrent calls share one search for a reachable endpoint. */
import { Connection } from './connection.js';
import type { SessionOwner } from './session.js';

export class Endpoints {
  readonly #owner: SessionOwner;
  readonly #connections: Connection[];
  /** Connections to endpoints that are not in the configured list. A call can name such an endpoint in its `endpoint` option. */
  readonly #others = new Map<string, Connection>();
  #current = 0;
  #search: Promise<Connection> | undefined;

  constructor(origins: readonly string[], owner: SessionOwner) {
    this.#owner = owner;
    this.#connections = origins.map((origin) => new Connection(origin, owner));
  }

  get origins(): readonly string[] {
    return this.#connections.map(({ origin }) => origin);
  }

  /** Returns the connection that any() or one() would give, if that connection is open already. */
  ready(origin: string | undefined): Connection | undefined {
    const connection = origin === undefined ? this.#connections[this.#current] : this.#find(origin);
    return connection?.isOpen === true ? connection : undefined;
  }

  /** Returns an open connection. Rejects if no endpoint can be reached. */
  any(): Promise<Connection> {
    const current = this.#connections[this.#current] as Connection;
    if (current.isOpen) return Promise.resolve(current);
    this.#search ??= this.#searchAll().finally(() => {
      this.#search = undefined;
    });
    return this.#search;
  }

  /** Returns an open connection to one endpoint. */
  async one(origin: string): Promise<Connection> {
    let connection = this.#find(origin);
    if (connection === undefined) {
      connection = new Connection(origin, this.#owner);
      this.#others.set(origin, connection);
    }
    await connection.open();
    return connection;
  }

  /** Switches to the next endpoint if `connection` is the current one. */
  avoid(connection: Connection): void {
    if (this.#connections[this.#current] !== connection) return;
    this.#current = (this.#current + 1) % this.#connections.length;
  }

  async close(): Promise<void> {
    await Promise.all([...this.#connections, ...this.#others.values()].map((connection) => connection.close()));
  }

  #find(origin: string): Connection | undefined {
    return this.#connections.find((connection) => connection.origin === origin) ?? this.#others.get(origin);
  }

  async #searchAll(): Promise<Connection> {
    const reasons: string[] = [];
    for (let step = 0; step < this.#connections.length; step += 1) {
      const index = (this.#current + step) % this.#connections.length;
      const connection = this.#connections[index] as Connection;
      try {
        await connection.open();
        this.#current = index;
        return connection;
      } catch (error) {
        reasons.push(`${connection.origin}: ${error instanceof Error ? error.message : String(error)}`);
      }
    }
    throw new Error(`no endpoint can be reached: ${reasons.join('; ')}`);
  }
}
