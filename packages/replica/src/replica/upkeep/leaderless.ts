/**
 * Measures how long this member has had no leader, and decides how long requests wait for one.
 *
 *     leader lost --(election timeout)--> requests stop waiting for a leader --(election timeout)--> proposed requests end, too
 *
 * After a start the other members may still be starting, so requests wait longer for the first leader, as in etcd.
 */
import { type MemberId, NO_MEMBER } from '@quorate/raft';

/** Extra milliseconds that requests wait for a leader after startup, on top of two election timeouts. etcd uses the same value. */
const START_PATIENCE_MS = 5_000;

export class Leaderless {
  readonly #electionTicks: number;
  #patienceTicks: number;
  #ticks = 0;

  constructor(options: { readonly electionTicks: number; readonly tickMs: number }) {
    this.#electionTicks = options.electionTicks;
    this.#patienceTicks = Math.ceil(START_PATIENCE_MS / options.tickMs) + 2 * options.electionTicks;
  }

  /** Number of ticks that this member has been without a leader. */
  get ticks(): number {
    return this.#ticks;
  }

  tick(leader: MemberId): void {
    if (leader === NO_MEMBER) this.#ticks += 1;
    else this.ended();
  }

  /** Call when a leader is known again. */
  ended(): void {
    this.#ticks = 0;
    this.#patienceTicks = this.#electionTicks;
  }

  /** True once requests that are waiting for a leader should time out. */
  get isLong(): boolean {
    return this.#ticks >= this.#patienceTicks;
  }

  /** True once proposed requests should also time out, although another member may still commit them. */
  get isVeryLong(): boolean {
    return this.#ticks >= this.#patienceTicks + this.#electionTicks;
  }
}
