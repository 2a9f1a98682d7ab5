/** Chooses the next cron time that a process waits for, and skips the times that need no run. */
import type { Clock } from '@quorate/store/common/clock';
import type { NextTime } from '../cron/cron.js';
import { isMissed, type ScheduleState } from './state.js';

/** Maximum tolerated clock skew between processes, in milliseconds. */
export const CLOCK_SKEW_MS_MAX = 60_000;

/**
 * Whether the last run's stored time is too far in the future to count. Otherwise one process with a wrong clock could
 * make all processes skip their runs.
 */
export function isLastRunInFuture({ lastMs }: ScheduleState, nowMs: number): boolean {
  return lastMs > nowMs + CLOCK_SKEW_MS_MAX;
}

export class SchedulePlan {
  /** The planned time of the next run, in milliseconds since 1970; Infinity if the pattern has no further time. */
  nextMs: number;
  readonly #name: string;
  readonly #nextTimeAfter: NextTime;
  /** Revision of the key `last` at the first read after `nextMs`; undefined until that read. */
  #lastRevisionWhenDue: number | undefined;
  readonly #clock: Clock;
  /** Largest offset of the wall clock from the monotonic clock since the plan was made, in milliseconds. */
  #clockOffsetMs: number;
  /** Monotonic time of the last call of replanIfClockSetBack(). */
  #checkedMs: number;

  constructor(name: string, nextTime: NextTime, clock: Clock, startedAt: number) {
    this.#clock = clock;
    this.#checkedMs = clock.nowMs();
    this.#clockOffsetMs = startedAt - this.#checkedMs;
    this.#name = name;
    this.#nextTimeAfter = nextTime;
    this.nextMs = this.#nextTimeAfter(startedAt);
  }

  /** Whether the run at `nextMs` is due, and neither done nor skipped. */
  get isDue(): boolean {
    return this.#lastRevisionWhenDue !== undefined;
  }

  /**
   * Plans again if the wall clock has been set back, and returns whether it has. A jump within CLOCK_SKEW_MS_MAX is
   * waited out.
   */
  replanIfClockSetBack(): boolean {
    const previousMs = this.#checkedMs;
    this.#checkedMs = this.#clock.nowMs();
    const offsetMs = this.#clock.dateMs() - this.#checkedMs;
    const isSetBack = offsetMs < this.#clockOffsetMs - CLOCK_SKEW_MS_MAX;
    if (isSetBack || offsetMs > this.#clockOffsetMs) this.#clockOffsetMs = offsetMs;
    if (!isSetBack) return false;
    // The clock may have been set back just after the previous check, and a run may have fallen due since.
    this.nextMs = Math.min(this.nextMs, this.#nextTimeAfter(previousMs + offsetMs));
    this.#lastRevisionWhenDue = undefined;
    return true;
  }

  /** Advances the plan, given a state that was requested at `requestedMs` and arrived at `nowMs`. */
  update(state: ScheduleState, requestedMs: number, nowMs: number): void {
    const lastRevision = state.last?.modRevision ?? 0;
    const isWrong = isLastRunInFuture(state, nowMs);
    while (this.isDue || this.nextMs <= requestedMs) {
      if (isWrong && !this.isDue) this.#warn(state.lastMs);
      this.#lastRevisionWhenDue ??= lastRevision;

      const isCovered = !isWrong && state.lastMs >= this.nextMs;
      // A clock that was set back reaches the time of a finished run again.
      const isDone = state.runs.some((run) => run.plannedAt === this.nextMs && !run.triggered && !isMissed(run));
      // If `last` was written after the planned time, a run was in progress at that time, so skip it whatever value was
      // written.
      if (!isCovered && !isDone && !state.paused && lastRevision === this.#lastRevisionWhenDue) return;

      this.nextMs = this.#nextTimeAfter(
        Math.max(this.nextMs, isCovered && state.isLastMsEndTime ? state.lastMs : requestedMs),
      );
      this.#lastRevisionWhenDue = undefined;
    }
  }

  #warn(lastMs: number): void {
    const date = new Date(lastMs).toISOString();
    globalThis.process?.emitWarning(
      `the last run of schedule ${this.#name} is dated ${date}, which is in the future: check the system clocks`,
    );
  }
}
