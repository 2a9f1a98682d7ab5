/** Finds a run that fell due before this process started, and that no other process has done or skipped. */
import type { NextTime } from '../cron/cron.js';
import { CLOCK_SKEW_MS_MAX } from './plan.js';
import { handledUntilMs, type ScheduleProcess, type ScheduleState } from './state.js';

export interface MissedRun {
  readonly plannedAt: number;
  /** Start time of this process. One missed run represents all cron times until then. */
  readonly untilMs: number;
  /** Time from which no other process is expected to start the run. */
  readonly certainAt: number;
}

export class MissedRunDetector {
  /** Time since which the schedule has had this process's cron pattern. Earlier cron times do not count as missed. */
  readonly sinceMs: number;
  readonly #nextTimeAfter: NextTime;
  readonly #startedAt: number;
  readonly #otherProcesses: readonly ScheduleProcess[];

  /** `found` is the schedule with its processes, before this process has written its own settings. */
  constructor(nextTime: NextTime, { pattern, timeZone, startedAt }: ScheduleProcess, found: ScheduleState) {
    const isSame = found.settings?.pattern === pattern && found.settings.timeZone === timeZone;
    this.sinceMs = isSame ? Math.min(found.sinceMs ?? startedAt, startedAt) : startedAt;
    this.#nextTimeAfter = nextTime;
    this.#startedAt = startedAt;
    this.#otherProcesses = found.processes;
  }

  findFirst(state: ScheduleState, nowMs: number): MissedRun | undefined {
    const fromMs = Math.max(this.sinceMs, handledUntilMs(state));
    const untilMs = Math.min(this.#startedAt, nowMs);
    if (fromMs >= untilMs || state.paused || (state.holder ?? state.begun) !== undefined) return undefined;
    const plannedAt = this.#nextTimeAfter(fromMs);
    if (plannedAt > untilMs) return undefined;
    // An older process that is still listed may have died, or may be about to start the run by its slower clock.
    const mayStart = this.#otherProcesses.some(({ startedAt }) => startedAt < plannedAt);
    return { plannedAt, untilMs, certainAt: plannedAt + (mayStart ? CLOCK_SKEW_MS_MAX : 0) };
  }
}
