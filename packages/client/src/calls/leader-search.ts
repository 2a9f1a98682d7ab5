/**
 * Finds the leader among a client's endpoints. Members' advertised addresses are not dialed: on the client's network
 * they may lead elsewhere.
 *
 * The client asks its preferred endpoint for the leader's id, then the others for theirs. It keeps one connection, if
 * cluster and term match and the response has taken at most 1.5 times the first one's plus 10 ms. Within a term,
 * searches are 1 to 60 s apart.
 */

import type { StatusResponse } from '@quorate/proto';
import type { FoundLeader } from '@quorate/store/internal';
import type { Connection } from '../transport/connection.js';
import { setStallTolerantTimeout } from '../transport/timers.js';

/**
 * The leader is too far away if its status request takes longer than this multiple of the preferred endpoint's latency,
 * plus NOISE_MS.
 */
const LATENCY_RATIO_MAX = 1.5;
const NOISE_MS = 10;
/** A search keeps the process alive, so it ends after this time plus the round trips of a handshake and a request. */
const SEARCH_TIMEOUT_MS = 500;
const ROUND_TRIPS_MAX = 6;

export interface LeaderSearchDependencies {
  readonly origins: readonly string[];
  dial(origin: string): Connection;
  /** Requests the member's status. Resolves with undefined if the member refuses or does not respond. */
  status(connection: Connection): Promise<StatusResponse | undefined>;
}

export async function findLeader(
  deps: LeaderSearchDependencies,
  preferred: Connection,
): Promise<FoundLeader<Connection> | undefined> {
  const { status: known, tookMs: preferredMs } = await timedStatus(deps, preferred);
  if (known === undefined || known.leader === 0n || !preferred.isOpen) return undefined;
  if (known.header?.memberId === known.leader) return { link: preferred, term: known.raftTerm };

  // Dial only endpoints with the same URL scheme. With another (TLS certificate, Unix socket), the client may count as
  // a different user.
  const dialed = deps.origins
    .filter((origin) => origin !== preferred.origin && schemeOf(origin) === schemeOf(preferred.origin))
    .map((origin) => deps.dial(origin));
  const closeAllBut = (kept?: Connection): void => {
    for (const connection of dialed) if (connection !== kept) connection.destroy();
  };
  const stopTimer = setStallTolerantTimeout(SEARCH_TIMEOUT_MS + ROUND_TRIPS_MAX * preferredMs, closeAllBut);

  const link = await Promise.any(
    dialed.map(async (connection) => {
      await connection.ready;
      const { status, tookMs } = await timedStatus(deps, connection);
      if (!isLeaderOf(known, status) || tookMs > LATENCY_RATIO_MAX * preferredMs + NOISE_MS) {
        throw new Error('the member is not the leader, or its latency is too high');
      }
      connection.memberId = known.leader;
      return connection;
    }),
  ).catch(() => undefined);

  stopTimer();
  closeAllBut(link);
  return link && { link, term: known.raftTerm };
}

async function timedStatus(
  deps: LeaderSearchDependencies,
  connection: Connection,
): Promise<{ readonly status: StatusResponse | undefined; readonly tookMs: number }> {
  const begunMs = performance.now();
  return { status: await deps.status(connection), tookMs: performance.now() - begunMs };
}

/**
 * Returns whether `other` is the leader that `preferred` reports. The member id is not enough: a restored or second
 * cluster can reuse ids.
 */
function isLeaderOf(preferred: StatusResponse, other: StatusResponse | undefined): boolean {
  if (other?.header?.memberId !== preferred.leader || other.header.clusterId !== preferred.header?.clusterId) {
    return false;
  }
  return (
    other.leader === preferred.leader && other.raftTerm === preferred.raftTerm && other.raftIndex >= preferred.raftIndex
  );
}

function schemeOf(origin: string): string {
  return origin.slice(0, origin.indexOf(':'));
}
