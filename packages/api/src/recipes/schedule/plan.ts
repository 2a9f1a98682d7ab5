/** Chooses the next cron time that a process waits for, and skips the times that need no run. */
import type { Cron } from 'croner';
import type { Clock } from '../../common/clock.js';
import { isMissed, type ScheduleState } from './state.js';

/** Maximum tolerated clock skew between processes, in milliseconds. */
export const CLOCKS_DIFFER_MS = 60_000;

/**
 * Whether the last run's stored time is too far in the future to count. Otherwise one process with a wrong clock could make all processes
 * skip their runs.
 */
export function isLastWrong({ lastMs }: ScheduleState, nowMs: number): boolean {
  return lastMs > nowMs + CLOCKS_DIFFER_MS;
}

export class SchedulePlan {
  /** The planned time of the next run, in milliseconds since 1970; Infinity if the pattern has no further time. */
  nextMs: number;
  readonly #name: string;
  readonly #times: Cron;
  /** Start time of the process. Cleared by the first update(). */
  #startedAt: number | undefined;
  /** Revision of the key `last` at the first read after `nextMs`; undefined until that read. */
  #lastWhenDue: number | undefined;
  readonly #clock: Clock;
  /** Largest offset of the wall clock from the monotonic clock since the plan was made, in milliseconds. */
  #leadMs: number;
  /** Monotonic time of the last call of followClock(). */
  #checkedMs: number;

  constructor(name: string, times: Cron, clock: Clock, startedAt: number) {
    this.#clock = clock;
    this.#checkedMs = clock.nowMs();
    this.#leadMs = startedAt - this.#checkedMs;
    this.#name = name;
    this.#times = times;
    this.#startedAt = startedAt;
    this.nextMs = this.#after(startedAt);
  }

  /** Whether the run at `nextMs` is due, and neither done nor skipped. */
  get isDue(): boolean {
    return this.#lastWhenDue !== undefined;
  }

  /** Plans again if the wall clock has been set back, and returns whether it has. A jump within CLOCK_SKEW_MS_MAX is waited out. */
  followClock(): boolean {
    const previousMs = this.#checkedMs;
    this.#checkedMs = this.#clock.nowMs();
    const leadMs = this.#clock.dateMs() - this.#checkedMs;
    const isSetBack = leadMs < this.#leadMs - CLOCKS_DIFFER_MS;
    if (isSetBack || leadMs > this.#leadMs) this.#leadMs = leadMs;
    if (!isSetBack) return false;
    // The clock may have been set back just after the previous check, and a run may have fallen due since.
    this.nextMs = Math.min(this.nextMs, this.#after(previousMs + leadMs));
    this.#lastWhenDue = undefined;
    return true;
  }

  /** Advances the plan, given a state that was requested at `requestedMs` and arrived at `nowMs`. */
  update(state: ScheduleState, askedMs: number, nowMs: number): void {
    if (this.#startedAt !== undefined) this.#adopt(state, this.#startedAt);
    this.#startedAt = undefined;
    const lastRevision = state.last?.modRevision ?? 0;
    const isWrong = isLastWrong(state, nowMs);
    while (this.isDue || this.nextMs <= askedMs) {
      if (isWrong && !this.isDue) this.#warn(state.lastMs);
      this.#lastWhenDue ??= lastRevision;
      const isCovered = !isWrong && state.lastMs >= this.nextMs;
      // A clock that was set back reaches the time of a finished run again.
      const isDone = state.runs.some((run) => run.plannedAt === this.nextMs && !run.triggered && !isMissed(run));
      // If `last` was written after the planned time, a run was in progress at that time, so skip it whatever value was written.
      if (!isCovered && !isDone && !state.paused && lastRevision === this.#lastWhenDue) return;
      this.nextMs = this.#after(Math.max(this.nextMs, isCovered && state.isLastAnEnd ? state.lastMs : askedMs));
      this.#lastWhenDue = undefined;
    }
  }

  /** A process of release 0.3.0 does not mark its run as begun. If one holds the lock, wait for the latest planned time, as it does. */
  #adopt({ holder, begun, last }: ScheduleState, startedAt: number): void {
    if (holder === undefined || begun !== undefined || holder.createRevision < (last?.modRevision ?? 0)) return;
    const [previous] = this.#times.previousRuns(1, new Date(startedAt + 1));
    if (previous !== undefined) this.nextMs = Math.min(this.nextMs, previous.getTime());
  }

  #after(dateMs: number): number {
    return this.#times.nextRun(new Date(dateMs))?.getTime() ?? Infinity;
  }

  #warn(lastMs: number): void {
    const date = new Date(lastMs).toISOString();
    globalThis.process?.emitWarning(`the schedule ${this.#name} was run by a process whose clock says ${date}`);
  }
}
