/** Endpoint failover. All calls use the same endpoint until it fails or is silent. Concurrent calls share one search for a reachable endpoint. */
import { messageOf } from '@quorate/api/common/errors';
import { Connection } from './connection.js';
import { afterListening } from './patience.js';
import type { SessionOwner } from './session.js';

/** Time after which a search tries the next endpoint too. A frozen machine accepts a connection, and never responds. */
const HEAD_START_MS = 500;

export class Endpoints {
  readonly #owner: SessionOwner;
  readonly #connections: Connection[];
  /** Connections to endpoints that are not in the configured list. A call can name such an endpoint in its `endpoint` option. */
  readonly #others = new Map<string, Connection>();
  #current = 0;
  #search: Promise<Connection> | undefined;

  constructor(origins: readonly string[], owner: SessionOwner) {
    this.#owner = owner;
    this.#connections = origins.map((origin) => {
      const onSilence = (silentMs: number): void => void this.#leave(connection, silentMs);
      const connection: Connection = new Connection(origin, owner, origins.length > 1 ? onSilence : undefined);
      return connection;
    });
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

  /** Switches to the next endpoint that is not silent, if `origin` is the current one. */
  avoid(origin: string): void {
    const [current, ...others] = this.#fromCurrent();
    const next = current?.origin === origin ? others.find(({ isSilent }) => !isSilent) : undefined;
    if (next !== undefined) this.#current = this.#connections.indexOf(next);
  }

  async close(): Promise<void> {
    await Promise.all([...this.#connections, ...this.#others.values()].map((connection) => connection.close()));
  }

  #find(origin: string): Connection | undefined {
    return this.#connections.find((connection) => connection.origin === origin) ?? this.#others.get(origin);
  }

  #fromCurrent(): readonly Connection[] {
    return [...this.#connections.slice(this.#current), ...this.#connections.slice(0, this.#current)];
  }

  /** Moves the calls of a silent member, once another member can take them. */
  async #leave(silent: Connection, silentMs: number): Promise<void> {
    const candidates = this.#fromCurrent().filter(({ isSilent }) => !isSilent);
    // A failed search is repeated with the next report of the silence.
    const found = await firstOpen(candidates).catch(() => undefined);
    if (found === undefined || !silent.isSilent) return;
    const current = this.#connections[this.#current] as Connection;
    if (current.isSilent || !current.isOpen) this.#current = this.#connections.indexOf(found);
    silent.offerToLeave(silentMs);
  }

  async #searchAll(): Promise<Connection> {
    // A silent member is the last resort, because it may only pause.
    const candidates = this.#fromCurrent().toSorted((one, other) => Number(one.isSilent) - Number(other.isSilent));
    const found = await firstOpen(candidates);
    this.#current = this.#connections.indexOf(found);
    return found;
  }
}

/** Opens the connections in their order, each when the one before has failed or has had its head start. Resolves with the first that opens. */
function firstOpen(candidates: readonly Connection[]): Promise<Connection> {
  return new Promise((resolve, reject) => {
    const reasons: string[] = [];
    let [begun, failed, isFound] = [0, 0, false];
    let stopTimer: (() => void) | undefined;
    const next = (): void => {
      stopTimer?.();
      if (failed === candidates.length) return reject(new Error(`no endpoint can be reached: ${reasons.join('; ')}`));
      const index = begun;
      const connection = candidates[index];
      if (connection === undefined || isFound) return;
      begun += 1;
      if (begun < candidates.length) stopTimer = afterListening(HEAD_START_MS, next);
      connection.open().then(
        () => {
          isFound = true;
          stopTimer?.();
          resolve(connection);
        },
        (error: unknown) => {
          reasons[index] = `${connection.origin}: ${messageOf(error)}`;
          failed += 1;
          next();
        },
      );
    };
    next();
  });
}
