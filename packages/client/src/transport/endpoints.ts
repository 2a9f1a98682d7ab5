/**
 * Endpoint failover. All calls use the same endpoint until it fails or stops responding. Concurrent calls share one
 * search for a reachable endpoint.
 */
import { messageOf } from '@quorate/common/message-of';
import { socketPathOf } from '../arguments/endpoints.js';
import type { Connection, ConnectionDependencies } from './connection.js';
import { Endpoint } from './endpoint.js';
import { setStallTolerantTimeout } from './timers.js';

/** Time after which a search tries the next endpoint too. A frozen machine accepts a connection, and never responds. */
const HEAD_START_MS = 500;

export class Endpoints {
  readonly #deps: ConnectionDependencies;
  readonly #configuredEndpoints: readonly Endpoint[];
  /** Endpoints that are not in the configured list. A call can name such an endpoint in its `endpoint` option. */
  readonly #extraEndpoints = new Map<string, Endpoint>();
  /** Whether failover is possible. It is not with a single Unix socket, which always leads to the same process. */
  readonly #canFailOver: boolean;
  readonly #onSearchFailed: ((error: unknown) => void) | undefined;
  #current: Endpoint;
  #search: Promise<Connection> | undefined;

  constructor(origins: readonly string[], deps: ConnectionDependencies, onSearchFailed?: (error: unknown) => void) {
    this.#deps = deps;
    this.#onSearchFailed = onSearchFailed;
    this.#canFailOver = origins.length > 1 || socketPathOf(origins[0] ?? '') === undefined;
    this.#configuredEndpoints = origins.map((origin) => {
      const onUnresponsive = (): void => void this.#failOver(endpoint);
      const endpoint: Endpoint = new Endpoint(origin, deps, this.#canFailOver ? onUnresponsive : undefined);
      return endpoint;
    });
    this.#current = this.#configuredEndpoints[0] as Endpoint;
  }

  get origins(): readonly string[] {
    return this.#configuredEndpoints.map(({ origin }) => origin);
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
  openDedicated(): Promise<Connection> {
    return this.#current.openDedicated();
  }

  /** Returns an open connection to one endpoint. */
  one(origin: string): Promise<Connection> {
    let endpoint = this.#find(origin);
    if (endpoint === undefined) {
      endpoint = new Endpoint(origin, this.#deps);
      this.#extraEndpoints.set(origin, endpoint);
    }
    return endpoint.open();
  }

  /**
   * Fails over to the next responsive endpoint, if `connection` belongs to the current one. If that endpoint has failed
   * too, as is always so with a single endpoint, redials it. Resolves with true if the redial reached another member.
   */
  async avoid(connection: Connection): Promise<boolean> {
    connection.hasFailedCall = true;
    if (this.#current.origin !== connection.origin || !this.#canFailOver) return false;
    const [, ...others] = this.#inFailoverOrder();
    this.#current = others.find(({ isUnresponsive }) => !isUnresponsive) ?? this.#current;
    return this.#current.ready?.hasFailedCall === true && (await this.#current.redial());
  }

  async close(): Promise<void> {
    await Promise.all(
      [...this.#configuredEndpoints, ...this.#extraEndpoints.values()].map((endpoint) => endpoint.close()),
    );
  }

  #find(origin: string): Endpoint | undefined {
    return this.#configuredEndpoints.find((endpoint) => endpoint.origin === origin) ?? this.#extraEndpoints.get(origin);
  }

  #inFailoverOrder(): readonly Endpoint[] {
    const at = this.#configuredEndpoints.indexOf(this.#current);
    return [...this.#configuredEndpoints.slice(at), ...this.#configuredEndpoints.slice(0, at)];
  }

  /**
   * Fails over the calls of an unresponsive member, if another is reachable. Otherwise the next `onUnresponsive` call
   * tries again.
   */
  async #failOver(unresponsive: Endpoint): Promise<void> {
    const found = await firstOpen(this.#inFailoverOrder().filter(({ isUnresponsive }) => !isUnresponsive)).then(
      ({ endpoint }) => endpoint,
      async () => (unresponsive.isUnresponsive && (await unresponsive.redial()) ? unresponsive : undefined),
    );
    if (found === undefined) return;
    if (this.#current.isUnresponsive || this.#current.ready === undefined) this.#current = found;
    unresponsive.offerFailover();
  }

  async #searchAll(): Promise<Connection> {
    // Try unresponsive members last, but do try them: they may only be paused.
    const candidates = this.#inFailoverOrder().toSorted(
      (one, other) => Number(one.isUnresponsive) - Number(other.isUnresponsive),
    );
    const { endpoint, connection } = await firstOpen(candidates).catch((error: unknown) => {
      this.#onSearchFailed?.(error);
      throw error;
    });
    this.#current = endpoint;
    return connection;
  }
}

/**
 * Dials the endpoints in order, each when the previous one has failed or HEAD_START_MS has passed. Resolves with the
 * first that connects.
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
      if (begun < candidates.length) stopTimer = setStallTolerantTimeout(HEAD_START_MS, next);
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
