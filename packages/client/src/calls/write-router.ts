/**
 * Sends writes directly to the leader, using the LeaderRoute of @quorate/store. Each connection to the preferred
 * endpoint gets a new route, because it may reach a different cluster.
 */
import { systemClock } from '@quorate/api';
import { GRPC_CODES, type ResponseHeader } from '@quorate/proto';
import { refusalOf } from '@quorate/proto/refusal-texts';
import { REFUSALS } from '@quorate/proto/refusals';
import { LeaderRoute } from '@quorate/store/internal';
import { Connection, type ConnectionDependencies } from '../transport/connection.js';
import { headerOf } from './high-water.js';
import { findLeader, type LeaderSearchDependencies } from './leader-search.js';
import type { PendingCall } from './pending.js';
import { UnaryAttemptFailure } from './unary.js';

/**
 * Milliseconds for which the last write's revision is trusted. Behind a proxy, a cluster can restart empty while the
 * connection stays open.
 */
const LAST_WRITE_TTL_MS = 5_000;

interface PreferredEndpoint {
  readonly connection: Connection;
  readonly route: LeaderRoute<Connection>;
  /** The header of the leader's latest write response, and the time of its arrival. */
  lastWriteHeader: ResponseHeader | undefined;
  lastWriteAtMs: number;
}

export class WriteRouter {
  readonly #deps: ConnectionDependencies;
  readonly #searchDeps: LeaderSearchDependencies;
  readonly #connections = new Set<Connection>();
  #dialCount = 0;
  #preferred: PreferredEndpoint | undefined;
  #isLeaderRouteDisabled = false;

  constructor(origins: readonly string[], deps: ConnectionDependencies, status: LeaderSearchDependencies['status']) {
    this.#deps = deps;
    this.#searchDeps = { origins, status, dial: (origin) => this.#dial(origin) };
  }

  /**
   * Makes one attempt at a write. Resolves with undefined if the attempt has had no effect, and the caller should begin
   * another.
   */
  send<Response>(
    connection: Connection,
    call: PendingCall,
    needsPreferred: boolean,
    exchange: (connection: Connection) => Promise<Response>,
  ): Promise<Response | undefined> {
    const preferred = this.#preferred?.connection === connection ? this.#preferred : this.#setPreferred(connection);
    return new Promise((resolve, reject) => {
      call.interruptWith({ cancel: () => resolve(undefined) });
      preferred.route.send(needsPreferred || this.#isLeaderRouteDisabled, (link) => {
        if (!link.isOpen) preferred.route.drop(link);
        const target = link.isOpen ? link : connection;
        if (call.interruption !== undefined || preferred !== this.#preferred || !target.isOpen) {
          return Promise.resolve(resolve(undefined));
        }

        return exchange(target).then(
          (response) => {
            observeResponse(preferred, target, headerOf(response));
            resolve(response);
          },
          (error: unknown) =>
            target !== connection && dropLeaderOnError(preferred, error) ? resolve(undefined) : reject(error),
        );
      });
    });
  }

  suspendLeaderRoute(): void {
    this.#preferred?.route.pinToPreferred();
  }

  /**
   * Stops sending writes directly to the leader. A client with serializable reads relies on its preferred endpoint
   * after a loss of quorum, so that member must already have all of the client's writes.
   */
  disableLeaderRoute(): void {
    this.#isLeaderRouteDisabled = true;
  }

  /**
   * Captures the last write sent directly to the leader, which the preferred endpoint may not have applied yet. The
   * returned function gives that write's revision, or 0 if the member that sent `header` may have a different history.
   */
  lastWrite(): (header: ResponseHeader | undefined) => number {
    const { connection, lastWriteHeader: written, lastWriteAtMs: writtenMs = 0 } = this.#preferred ?? {};
    return (header) => {
      if (written === undefined || connection?.isRetired !== false || written.clusterId !== header?.clusterId) return 0;
      return performance.now() - writtenMs < LAST_WRITE_TTL_MS ? written.revision : 0;
    };
  }

  /** Resolves when the sockets are closed. */
  async close(): Promise<void> {
    const connections = [...this.#connections];
    for (const connection of connections) connection.destroy();
    await Promise.all(connections.map(({ closed }) => closed));
  }

  #setPreferred(connection: Connection): PreferredEndpoint {
    const route = new LeaderRoute<Connection>({
      clock: systemClock,
      preferred: connection,
      findLeader: () => findLeader(this.#searchDeps, connection).catch(() => undefined),
      isLeader: async (link) => {
        const status = await this.#searchDeps.status(connection);
        // If the preferred endpoint refuses the request (overload, say), keep the leader. If its connection has closed,
        // drop the leader, because no leader change could be reported.
        return status === undefined ? connection.isOpen : status.leader === link.memberId;
      },
      retire: (link) => link.retire(),
      abandon: (link) => link.destroy(),
    });

    const previous = this.#preferred;
    this.#preferred = { connection, route, lastWriteHeader: undefined, lastWriteAtMs: 0 };
    previous?.route.close();
    return this.#preferred;
  }

  /**
   * Opens a connection to a possible leader. It is closed if unresponsive, which fails no call: it carries only
   * deduplicated writes.
   */
  #dial(origin: string): Connection {
    const plan = { dials: this.#dialCount++, addressTimeoutMs: undefined };
    const connection: Connection = new Connection(origin, plan, this.#deps, () => connection.destroy());
    this.#connections.add(connection);
    void connection.closed.then(() => this.#connections.delete(connection));
    return connection;
  }
}

function observeResponse(preferred: PreferredEndpoint, link: Connection, header: ResponseHeader | undefined): void {
  if (header === undefined) return;
  preferred.route.observeTerm(header.raftTerm);
  if (link === preferred.connection) {
    link.memberId = header.memberId;
    return;
  }
  // Drop the route if a different member responded: a proxy may send each request to another member.
  if (header.memberId !== link.memberId) preferred.route.drop(link);
  if (header.revision >= (preferred.lastWriteHeader?.revision ?? 0)) preferred.lastWriteHeader = header;
  preferred.lastWriteAtMs = performance.now();
}

/**
 * Drops the route to the leader after an error that the preferred endpoint might not give, because members differ in
 * limits, settings and health. Returns true if the leader refused the write, so that it can be retried at once.
 */
function dropLeaderOnError({ route }: PreferredEndpoint, error: unknown): boolean {
  if (!(error instanceof UnaryAttemptFailure)) return false;
  const { failure, connection } = error;
  const refusal = refusalOf(failure);
  if (failure.isFinal === true || refusal === 'PermissionDenied' || failure.grpcCode === GRPC_CODES.CANCELED) {
    return false;
  }
  route.drop(connection);
  return failure.stage === 'answered' && REFUSALS[refusal].outcome !== 'unknown';
}
