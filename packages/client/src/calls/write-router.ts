/** Runs the LeaderRoute of @quorate/api over connections. Each home connection has a route of its own, because it may reach another cluster. */
import { systemClock } from '@quorate/api';
import { LeaderRoute } from '@quorate/api/store/leader-route';
import { GRPC_CODES, type ResponseHeader } from '@quorate/proto';
import { refusalOf } from '@quorate/proto/refusal-texts';
import { REFUSALS } from '@quorate/proto/refusals';
import { Connection, type ConnectionOwner } from '../transport/connection.js';
import { headerOf } from './high-water.js';
import { findLeader, type SearchOwner } from './leader-search.js';
import type { PendingCall } from './pending.js';
import { AttemptFailure } from './unary.js';

/** Milliseconds for which a write's revision counts. Behind a proxy, a cluster can start empty while the home connection stays open. */
const WRITTEN_MS = 5_000;

interface Home {
  readonly connection: Connection;
  readonly route: LeaderRoute<Connection>;
  /** The header of the leader's last response, and its time. */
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

  /** A client that reads serializably counts on its home when the quorum is lost, so the home must have all of its writes by then. */
  stayHomeForGood(): void {
    this.#staysHome = true;
  }

  /**
   * Remembers the last write at the leader, which the home may have yet to apply. The returned function gives that write's revision, or 0 if
   * the revision may mean nothing to the member that has sent `header`.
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
        // A home that refuses, as under overload, says nothing against the leader. One that is gone can never report a new leader.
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

  /** Only numbered writes take these connections, so closing a silent one fails no call. */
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
  // A proxy may pass each request to another member.
  if (header.memberId !== link.memberId) home.route.drop(link);
  if (header.revision >= (home.written?.revision ?? 0)) home.written = header;
  home.writtenMs = performance.now();
}

/**
 * Leaves a leader whose failure the home might not have, because limits, settings and health differ between members. Returns true if the
 * leader has refused the write, which the home may then try at once.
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
