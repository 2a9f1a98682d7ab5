/**
 * Notices a leader that this member hears but cannot reach, as behind a firewall that blocks one direction. The
 * leader's heartbeats prevent an election, so requests would wait until their deadline, although their callers could be
 * served at another member.
 */
import type { MemberId } from '@quorate/raft';
import { noLeader } from '../common/failure.js';
import type { Reads } from '../requests/reads.js';
import type { Requests } from '../requests/requests.js';

/** Number of election timeouts for which requests wait for a broken connection to the leader to recover. */
const WAIT_ELECTION_TIMEOUTS = 4;

export class UnreachableLeaderDetector {
  readonly #timeoutTicks: number;
  /**
   * The leader, if the connection to it has broken since its last response. A leader that is merely slow fails no
   * request.
   */
  #suspect: MemberId | undefined;
  #waitedTicks = 0;

  constructor(electionTicks: number) {
    this.#timeoutTicks = WAIT_ELECTION_TIMEOUTS * electionTicks;
  }

  disconnected(leader: MemberId): void {
    this.#suspect = leader;
  }

  responded(): void {
    this.#suspect = undefined;
    this.#waitedTicks = 0;
  }

  tick(leader: MemberId, requests: Requests, reads: Reads): void {
    const isWaiting = leader === this.#suspect && requests.pending + reads.pending > 0;
    this.#waitedTicks = isWaiting ? this.#waitedTicks + 1 : 0;
    if (this.#waitedTicks < this.#timeoutTicks) return;
    this.#waitedTicks = 0;
    requests.failAll(noLeader);
    reads.failAll(noLeader);
  }
}
