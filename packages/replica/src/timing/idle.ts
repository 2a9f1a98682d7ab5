/**
 * Detects when a member is idle, meaning that it has seen only heartbeats for an election timeout. An idle member runs
 * its ticks in batches, because waking the process costs more than the tick itself.
 */
export interface IdleOptions {
  readonly electionTicks: number;
  readonly heartbeatTicks: number;
}

export class IdleDetector {
  readonly #options: IdleOptions;
  #lastIndex = 0;
  #ticks = 0;

  constructor(options: IdleOptions) {
    this.#options = options;
  }

  /** Call this at each tick. `isBusy` is true if the member has pending work that needs its ticks on time. */
  tick(lastIndex: number, isBusy: boolean): void {
    this.#ticks = isBusy || lastIndex !== this.#lastIndex ? 0 : this.#ticks + 1;
    this.#lastIndex = lastIndex;
  }

  /**
   * Returns how many ticks may be deferred and run as one batch. `idleTicks` is the number of upcoming ticks in which
   * Raft has no work.
   */
  deferrableTicks(idleTicks: number): number {
    const { electionTicks, heartbeatTicks } = this.#options;
    // Defer ticks for at most two heartbeat intervals. That is long enough for the leader's next heartbeat to wake a
    // follower, so the follower's own timer rarely has to fire.
    return this.#ticks < electionTicks ? 0 : Math.min(idleTicks, 2 * heartbeatTicks);
  }
}
