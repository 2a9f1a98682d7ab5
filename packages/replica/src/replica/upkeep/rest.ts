/**
 * Detects an idle member, which is one that has seen only heartbeats for an election timeout. An idle member runs its ticks in batches,
 * because waking the process costs more than the tick itself.
 */
export interface RestOptions {
  readonly electionTicks: number;
  readonly heartbeatTicks: number;
}

export class Rest {
  readonly #options: RestOptions;
  #lastIndex = 0;
  #ticks = 0;

  constructor(options: RestOptions) {
    this.#options = options;
  }

  /** Call at each tick. `isBusy` is true if pending work depends on timely ticks. */
  tick(lastIndex: number, isBusy: boolean): void {
    this.#ticks = isBusy || lastIndex !== this.#lastIndex ? 0 : this.#ticks + 1;
    this.#lastIndex = lastIndex;
  }

  /**
   * Returns how many ticks may be deferred and run as one batch. `idleTicks` is the number of upcoming ticks in which Raft has
   * no work.
   */
  ticksTogether(idleTicks: number): number {
    const { electionTicks, heartbeatTicks } = this.#options;
    // Allow two heartbeat intervals, so that a follower is usually woken by the next heartbeat before its own timer fires.
    return this.#ticks < electionTicks ? 0 : Math.min(idleTicks, 2 * heartbeatTicks);
  }
}
