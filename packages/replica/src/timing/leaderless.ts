/**
 * Measures how long this member has had no leader, and decides how long requests wait for one.
 *
 * After one election timeout without a leader, requests that have not been proposed yet fail. After a second election
 * timeout, requests that were already proposed fail too.
 *
 * As in etcd, requests wait longer for the first leader after startup, because the other members may still be starting.
 */
import { type MemberId, NO_MEMBER } from '@quorate/raft';
import { noLeader } from '../common/failure.js';
import type { Reads } from '../requests/reads.js';
import type { Requests } from '../requests/requests.js';
import { UnreachableLeaderDetector } from './unreachable-leader.js';

/**
 * After startup, requests wait for a leader for two election timeouts plus this many milliseconds. etcd uses the same
 * value.
 */
const STARTUP_WAIT_MS = 5_000;

export class LeaderlessTimer {
  readonly unreachableLeader: UnreachableLeaderDetector;
  readonly #electionTicks: number;
  #timeoutTicks: number;
  #ticks = 0;
  /** Ticks for which the lack of a leader does not count yet. */
  #postponedTicks = 0;

  constructor(options: { readonly electionTicks: number; readonly tickMs: number }) {
    this.unreachableLeader = new UnreachableLeaderDetector(options.electionTicks);
    this.#electionTicks = options.electionTicks;
    this.#timeoutTicks = Math.ceil(STARTUP_WAIT_MS / options.tickMs) + 2 * options.electionTicks;
  }

  /** Number of ticks that this member has been without a leader. */
  get ticks(): number {
    return this.#ticks;
  }

  tick(leader: MemberId, requests: Requests, reads: Reads): void {
    if (leader !== NO_MEMBER) this.onLeaderKnown();
    else if (this.#postponedTicks === 0) this.#ticks += 1;
    if (this.#postponedTicks > 0) this.#postponedTicks -= 1;
    this.unreachableLeader.tick(leader, requests, reads);
    if (leader === NO_MEMBER) this.#giveUp(requests, reads);
  }

  /**
   * Starts counting only after the `ticks` that are left of the election timeout. Otherwise requests would fail just
   * before the election that follows a failed early one.
   */
  postpone(ticks: number): void {
    this.#postponedTicks = ticks;
  }

  /** Call this when the member learns of a leader again. */
  onLeaderKnown(): void {
    this.#ticks = 0;
    this.endStartup();
  }

  /**
   * Ends the startup period, in which requests wait longer for a leader. Also called when the member shuts down, so
   * that waiting requests do not delay the shutdown.
   */
  endStartup(): void {
    this.#timeoutTicks = this.#electionTicks;
  }

  /** True if the member has had no leader for so long that waiting requests should time out. */
  get hasWaitTimedOut(): boolean {
    return this.#ticks >= this.#timeoutTicks;
  }

  /**
   * True if the member has had no leader for so long that even proposed requests should time out. Another member may
   * still commit those requests.
   */
  get haveProposalsTimedOut(): boolean {
    return this.#ticks >= this.#timeoutTicks + this.#electionTicks;
  }

  /** Fails the requests and reads that have waited too long for a leader. */
  #giveUp(requests: Requests, reads: Reads): void {
    if (this.hasWaitTimedOut) {
      requests.failWaiting(noLeader);
      reads.failWaiting();
    }
    if (!this.haveProposalsTimedOut) return;
    requests.failUndecided();
    // A confirmed read may wait for entries that no leader sends any more.
    reads.failAll(noLeader);
  }
}
