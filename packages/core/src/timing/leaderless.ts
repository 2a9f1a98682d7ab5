/**
 * Measures how long this member has had no leader, and decides how long requests wait for one.
 *
 * After one election timeout without a leader, requests that have not been proposed yet fail. After a second election timeout, requests
 * that were already proposed fail too.
 *
 * As in etcd, requests wait longer for the first leader after startup, because the other members may still be starting.
 */
import { type MemberId, NO_MEMBER } from '@quorate/raft';
import { noLeader } from '../common/failure.js';
import type { Reads } from '../requests/reads.js';
import type { Requests } from '../requests/requests.js';
import { DeafLeader } from './deaf-leader.js';

/** After startup, requests wait for a leader for two election timeouts plus this many milliseconds. etcd uses the same value. */
const START_PATIENCE_MS = 5_000;

export class Leaderless {
  readonly deaf: DeafLeader;
  readonly #electionTicks: number;
  #patienceTicks: number;
  #ticks = 0;
  /** Ticks for which the lack of a leader does not count yet. */
  #postponedTicks = 0;

  constructor(options: { readonly electionTicks: number; readonly tickMs: number }) {
    this.deaf = new DeafLeader(options.electionTicks);
    this.#electionTicks = options.electionTicks;
    this.#patienceTicks = Math.ceil(START_PATIENCE_MS / options.tickMs) + 2 * options.electionTicks;
  }

  /** Number of ticks that this member has been without a leader. */
  get ticks(): number {
    return this.#ticks;
  }

  tick(leader: MemberId, requests: Requests, reads: Reads): void {
    if (leader !== NO_MEMBER) this.ended();
    else if (this.#postponedTicks === 0) this.#ticks += 1;
    if (this.#postponedTicks > 0) this.#postponedTicks -= 1;
    this.deaf.tick(leader, requests, reads);
    if (leader === NO_MEMBER) this.#giveUp(requests, reads);
  }

  /**
   * Starts counting only after the `ticks` that are left of the election timeout. Otherwise requests would fail just before the election
   * that follows a failed early one.
   */
  postpone(ticks: number): void {
    this.#postponedTicks = ticks;
  }

  /** Call this when the member learns of a leader again. */
  ended(): void {
    this.#ticks = 0;
    this.endStartup();
  }

  /**
   * Ends the startup period, in which requests wait longer for a leader. Also called when the member shuts down, so that waiting requests
   * do not delay the shutdown.
   */
  endStartup(): void {
    this.#patienceTicks = this.#electionTicks;
  }

  /** True if the member has had no leader for so long that waiting requests should time out. */
  get isLong(): boolean {
    return this.#ticks >= this.#patienceTicks;
  }

  /**
   * True if the member has had no leader for so long that even proposed requests should time out. Another member may still commit those
   * requests.
   */
  get isVeryLong(): boolean {
    return this.#ticks >= this.#patienceTicks + this.#electionTicks;
  }

  /** Fails the requests and reads that have waited too long for a leader. */
  #giveUp(requests: Requests, reads: Reads): void {
    if (this.isLong) {
      requests.failWaiting(noLeader);
      reads.failWaiting();
    }
    if (!this.isVeryLong) return;
    requests.failUndecided();
    // A confirmed read may wait for entries that no leader sends any more.
    reads.failAll(noLeader);
  }
}
