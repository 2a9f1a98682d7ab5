/**
 * Endpoint failover. All calls use the same endpoint until it fails or stops responding. Concurrent calls share one search for a reachable
 * endpoint.
 */
import { messageOf } from '@quorate/api/common';
import { socketPathOf } from '../arguments/endpoints.js';
import type { Connection, ConnectionOwner } from './connection.js';
import { Endpoint } from './endpoint.js';
import { afterListening } from './patience.js';

/** Time after which a search tries the next endpoint too. A frozen machine accepts a connection, and never responds. */
const HEAD_START_MS = 500;

export class Endpoints {
  readonly #owner: ConnectionOwner;
  readonly #listed: readonly Endpoint[];
  /** Endpoints that are not in the configured list. A call can name such an endpoint in its `endpoint` option. */
  readonly #others = new Map<string, Endpoint>();
  /** Whether failover is possible. It is not with a single Unix socket, which always leads to the same process. */
  readonly #canMove: boolean;
  #current: Endpoint;
  #search: Promise<Connection> | undefined;

  constructor(origins: readonly string[], owner: ConnectionOwner) {
    this.#owner = owner;
    this.#canMove = origins.length > 1 || socketPathOf(origins[0] ?? '') === undefined;
    this.#listed = origins.map((origin) => {
      const onSilence = (): void => void this.#leave(endpoint);
      const endpoint: Endpoint = new Endpoint(origin, owner, this.#canMove ? onSilence : undefined);
      return endpoint;
    });
    this.#current = this.#listed[0] as Endpoint;
  }

  get origins(): readonly string[] {
    return this.#listed.map(({ origin }) => origin);
  }

  /** Returns the connection that any() or one() would give, if that connection is open already. */
  ready(origin: string | undefined): Connection | undefined {
    return (origin === undefined ? this.#current : this.#find(origin))?.ready;
  }

  /** Returns an open connection. Rejects if no endpoint can be reached. */
  any(): Promise<Connection> {
    const { ready } = this.#current;
    if (ready !== undefined) return Promise.resolve(ready);
    this.#search ??= this.#searchAll().finally(() => {
      this.#search = undefined;
    });
    return this.#search;
  }

  /** Opens an unshared connection to the current endpoint. See Endpoint.openDedicated(). */
  apart(): Promise<Connection> {
    return this.#current.apart();
  }

  /** Returns an open connection to one endpoint. */
  one(origin: string): Promise<Connection> {
    let endpoint = this.#find(origin);
    if (endpoint === undefined) {
      endpoint = new Endpoint(origin, this.#owner);
      this.#others.set(origin, endpoint);
    }
    return endpoint.open();
  }

  /**
   * Fails over to the next responsive endpoint, if `connection` belongs to the current one. If that endpoint has failed too, as is always
   * so with a single endpoint, redials it. Resolves with true if the redial reached another member.
   */
  async avoid(connection: Connection): Promise<boolean> {
    connection.isAvoided = true;
    if (this.#current.origin !== connection.origin || !this.#canMove) return false;
    const [, ...others] = this.#fromCurrent();
    this.#current = others.find(({ isSilent }) => !isSilent) ?? this.#current;
    return this.#current.ready?.isAvoided === true && (await this.#current.redial());
  }

  async close(): Promise<void> {
    await Promise.all([...this.#listed, ...this.#others.values()].map((endpoint) => endpoint.close()));
  }

  #find(origin: string): Endpoint | undefined {
    return this.#listed.find((endpoint) => endpoint.origin === origin) ?? this.#others.get(origin);
  }

  #fromCurrent(): readonly Endpoint[] {
    const at = this.#listed.indexOf(this.#current);
    return [...this.#listed.slice(at), ...this.#listed.slice(0, at)];
  }

  /** Fails over the calls of an unresponsive member, if another is reachable. Otherwise the next `onUnresponsive` call tries again. */
  async #leave(silent: Endpoint): Promise<void> {
    const found = await firstOpen(this.#fromCurrent().filter(({ isSilent }) => !isSilent)).then(
      ({ endpoint }) => endpoint,
      async () => (silent.isSilent && (await silent.redial()) ? silent : undefined),
    );
    if (found === undefined) return;
    if (this.#current.isSilent || this.#current.ready === undefined) this.#current = found;
    silent.offerToLeave();
  }

  async #searchAll(): Promise<Connection> {
    // Try unresponsive members last, but do try them: they may only be paused.
    const candidates = this.#fromCurrent().toSorted((one, other) => Number(one.isSilent) - Number(other.isSilent));
    const { endpoint, connection } = await firstOpen(candidates);
    this.#current = endpoint;
    return connection;
  }
}

/**
 * Dials the endpoints in order, each when the previous one has failed or HEAD_START_MS has passed. Resolves with the first that connects.
 */
function firstOpen(candidates: readonly Endpoint[]): Promise<{ endpoint: Endpoint; connection: Connection }> {
  return new Promise((resolve, reject) => {
    const reasons: string[] = [];
    let [begun, failed, isFound] = [0, 0, false];
    let stopTimer: (() => void) | undefined;
    const next = (): void => {
      stopTimer?.();
      if (failed === candidates.length) return reject(new Error(`no endpoint can be reached: ${reasons.join('; ')}`));
      const index = begun;
      const endpoint = candidates[index];
      if (endpoint === undefined || isFound) return;
      begun += 1;
      if (begun < candidates.length) stopTimer = afterListening(HEAD_START_MS, next);
      endpoint.open().then(
        (connection) => {
          isFound = true;
          stopTimer?.();
          resolve({ endpoint, connection });
        },
        (error: unknown) => {
          reasons[index] = `${endpoint.origin}: ${messageOf(error)}`;
          failed += 1;
          next();
        },
      );
    };
    next();
  });
}
