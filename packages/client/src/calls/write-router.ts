/**
 * Sends writes directly to the leader, using the LeaderRoute of @quorate/api. Each connection to the preferred endpoint gets a new route,
 * because it may reach a different cluster.
 */
import { systemClock } from '@quorate/api';
import { LeaderRoute } from '@quorate/api/internal';
import { GRPC_CODES, type ResponseHeader } from '@quorate/proto';
import { refusalOf } from '@quorate/proto/refusal-texts';
import { REFUSALS } from '@quorate/proto/refusals';
import { Connection, type ConnectionOwner } from '../transport/connection.js';
import { headerOf } from './high-water.js';
import { findLeader, type SearchOwner } from './leader-search.js';
import type { PendingCall } from './pending.js';
import { AttemptFailure } from './unary.js';

/**
 * Milliseconds for which the last write's revision is trusted. Behind a proxy, a cluster can restart empty while the connection stays open.
 */
const WRITTEN_MS = 5_000;

interface Home {
  readonly connection: Connection;
  readonly route: LeaderRoute<Connection>;
  /** The header of the leader's latest write response, and the time of its arrival. */
  written: ResponseHeader | undefined;
  writtenMs: number;
}

export class WriteRouter {
  readonly #owner: ConnectionOwner;
  readonly #search: SearchOwner;
  readonly #dialed = new Set<Connection>();
  #dials = 0;
  #home: Home | undefined;
  #staysHome = false;

  constructor(origins: readonly string[], owner: ConnectionOwner, status: SearchOwner['status']) {
    this.#owner = owner;
    this.#search = { origins, status, dial: (origin) => this.#dial(origin) };
  }

  /** Makes one attempt at a write. Resolves with undefined if the attempt has had no effect, and the caller should begin another. */
  send<Response>(
    connection: Connection,
    call: PendingCall,
    needsHome: boolean,
    exchange: (connection: Connection) => Promise<Response>,
  ): Promise<Response | undefined> {
    const home = this.#home?.connection === connection ? this.#home : this.#moveTo(connection);
    return new Promise((resolve, reject) => {
      call.interruptWith({ cancel: () => resolve(undefined) });
      home.route.send(needsHome || this.#staysHome, (link) => {
        if (!link.isOpen) home.route.drop(link);
        const target = link.isOpen ? link : connection;
        if (call.interruption !== undefined || home !== this.#home || !target.isOpen)
          return Promise.resolve(resolve(undefined));
        return exchange(target).then(
          (response) => {
            see(home, target, headerOf(response));
            resolve(response);
          },
          (error: unknown) => (target !== connection && leaveAfter(home, error) ? resolve(undefined) : reject(error)),
        );
      });
    });
  }

  stayHome(): void {
    this.#home?.route.stayHome();
  }

  /**
   * Stops sending writes directly to the leader. A client with serializable reads relies on its preferred endpoint after a loss of quorum,
   * so that member must already have all of the client's writes.
   */
  stayHomeForGood(): void {
    this.#staysHome = true;
  }

  /**
   * Captures the last write sent directly to the leader, which the preferred endpoint may not have applied yet. The returned function gives
   * that write's revision, or 0 if the member that sent `header` may have a different history.
   */
  lastWrite(): (header: ResponseHeader | undefined) => number {
    const { connection, written, writtenMs = 0 } = this.#home ?? {};
    return (header) => {
      if (written === undefined || connection?.isRetired !== false || written.clusterId !== header?.clusterId) return 0;
      return performance.now() - writtenMs < WRITTEN_MS ? written.revision : 0;
    };
  }

  /** Resolves when the sockets are closed. */
  async close(): Promise<void> {
    const connections = [...this.#dialed];
    for (const connection of connections) connection.destroy();
    await Promise.all(connections.map(({ closed }) => closed));
  }

  #moveTo(connection: Connection): Home {
    const route = new LeaderRoute<Connection>({
      clock: systemClock,
      home: connection,
      find: () => findLeader(this.#search, connection).catch(() => undefined),
      leads: async (link) => {
        const status = await this.#search.status(connection);
        // If the preferred endpoint refuses the request (overload, say), keep the leader. If its connection has closed, drop the leader,
        // because no leader change could be reported.
        return status === undefined ? connection.isOpen : status.leader === link.memberId;
      },
      retire: (link) => link.retire(),
      abandon: (link) => link.destroy(),
    });
    const left = this.#home;
    this.#home = { connection, route, written: undefined, writtenMs: 0 };
    left?.route.close();
    return this.#home;
  }

  /** Opens a connection to a possible leader. It is closed if unresponsive, which fails no call: it carries only deduplicated writes. */
  #dial(origin: string): Connection {
    const plan = { dials: this.#dials++, addressMs: undefined };
    const connection: Connection = new Connection(origin, plan, this.#owner, () => connection.destroy());
    this.#dialed.add(connection);
    void connection.closed.then(() => this.#dialed.delete(connection));
    return connection;
  }
}

function see(home: Home, link: Connection, header: ResponseHeader | undefined): void {
  if (header === undefined) return;
  home.route.seeTerm(header.raftTerm);
  if (link === home.connection) {
    link.memberId = header.memberId;
    return;
  }
  // Drop the route if a different member responded: a proxy may send each request to another member.
  if (header.memberId !== link.memberId) home.route.drop(link);
  if (header.revision >= (home.written?.revision ?? 0)) home.written = header;
  home.writtenMs = performance.now();
}

/**
 * Drops the route to the leader after an error that the preferred endpoint might not give, because members differ in limits, settings and
 * health. Returns true if the leader refused the write, so that it can be retried at once.
 */
function leaveAfter({ route }: Home, error: unknown): boolean {
  if (!(error instanceof AttemptFailure)) return false;
  const { failure, connection } = error;
  const refusal = refusalOf(failure);
  if (failure.isFinal === true || refusal === 'PermissionDenied' || failure.grpcCode === GRPC_CODES.CANCELED)
    return false;
  route.drop(connection);
  return failure.stage === 'answered' && REFUSALS[refusal].outcome !== 'unknown';
}
