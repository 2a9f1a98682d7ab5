/**
 * Finds the leader among a client's endpoints. Members' advertised addresses are not dialed: on the client's network they may lead
 * elsewhere.
 */
import type { FoundLeader } from '@quorate/api/internal';
import type { StatusResponse } from '@quorate/proto';
import type { Connection } from '../transport/connection.js';
import { afterListening } from '../transport/patience.js';

/** The leader is too far away if its status request takes longer than this multiple of the preferred endpoint's latency, plus NOISE_MS. */
const FARTHER_MAX = 1.5;
const NOISE_MS = 10;
/** A search keeps the process alive, so it ends after this time plus the round trips of a handshake and a request. */
const PATIENCE_MS = 500;
const ROUND_TRIPS_MAX = 6;

export interface SearchOwner {
  readonly origins: readonly string[];
  dial(origin: string): Connection;
  /** Requests the member's status. Resolves with undefined if the member refuses or does not respond. */
  status(connection: Connection): Promise<StatusResponse | undefined>;
}

export async function findLeader(owner: SearchOwner, home: Connection): Promise<FoundLeader<Connection> | undefined> {
  const { status: known, tookMs: homeMs } = await timedStatus(owner, home);
  if (known === undefined || known.leader === 0n || !home.isOpen) return undefined;
  if (known.header?.memberId === known.leader) return { link: home, term: known.raftTerm };
  // Dial only endpoints with the same URL scheme. With another (TLS certificate, Unix socket), the client may count as a different user.
  const dialed = owner.origins
    .filter((origin) => origin !== home.origin && schemeOf(origin) === schemeOf(home.origin))
    .map((origin) => owner.dial(origin));
  const closeAllBut = (kept?: Connection): void => {
    for (const connection of dialed) if (connection !== kept) connection.destroy();
  };
  const stopTimer = afterListening(PATIENCE_MS + ROUND_TRIPS_MAX * homeMs, closeAllBut);
  const link = await Promise.any(
    dialed.map(async (connection) => {
      await connection.ready;
      const { status, tookMs } = await timedStatus(owner, connection);
      if (!isLeaderOf(known, status) || tookMs > FARTHER_MAX * homeMs + NOISE_MS) throw new Error('no near leader');
      connection.memberId = known.leader;
      return connection;
    }),
  ).catch(() => undefined);
  stopTimer();
  closeAllBut(link);
  return link && { link, term: known.raftTerm };
}

async function timedStatus(
  owner: SearchOwner,
  connection: Connection,
): Promise<{ readonly status: StatusResponse | undefined; readonly tookMs: number }> {
  const begunMs = performance.now();
  return { status: await owner.status(connection), tookMs: performance.now() - begunMs };
}

/**
 * Returns whether `other` is the leader that `preferred` reports. The member id is not enough: a restored or second cluster can reuse ids.
 */
function isLeaderOf(home: StatusResponse, other: StatusResponse | undefined): boolean {
  if (other?.header?.memberId !== home.leader || other.header.clusterId !== home.header?.clusterId) return false;
  return other.leader === home.leader && other.raftTerm === home.raftTerm && other.raftIndex >= home.raftIndex;
}

function schemeOf(origin: string): string {
  return origin.slice(0, origin.indexOf(':'));
}
