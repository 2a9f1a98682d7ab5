/** Finds a run that fell due before this process started, and that no other process has done or skipped. */
import type { Cron } from 'croner';
import { CLOCKS_DIFFER_MS } from './plan.js';
import { type ScheduleProcess, type ScheduleState, settledMsOf } from './state.js';

export interface Miss {
  readonly plannedAt: number;
  /** Start time of this process. One missed run represents all cron times until then. */
  readonly untilMs: number;
  /** Time from which no other process is expected to start the run. */
  readonly certainAt: number;
}

export class Misses {
  /** Time since which the schedule has had this process's cron pattern. Earlier cron times do not count as missed. */
  readonly sinceMs: number;
  readonly #times: Cron;
  readonly #startedAt: number;
  readonly #others: readonly ScheduleProcess[];

  /** `found` is the schedule with its processes, before this process has written its own settings. */
  constructor(times: Cron, { pattern, timeZone, startedAt }: ScheduleProcess, found: ScheduleState) {
    const isSame = found.settings?.pattern === pattern && found.settings.timeZone === timeZone;
    this.sinceMs = isSame ? Math.min(found.sinceMs ?? startedAt, startedAt) : startedAt;
    this.#times = times;
    this.#startedAt = startedAt;
    this.#others = found.processes;
  }

  firstIn(state: ScheduleState, nowMs: number): Miss | undefined {
    const fromMs = Math.max(this.sinceMs, settledMsOf(state));
    const untilMs = Math.min(this.#startedAt, nowMs);
    if (fromMs >= untilMs || state.paused || (state.holder ?? state.begun) !== undefined) return undefined;
    const plannedAt = this.#times.nextRun(new Date(fromMs))?.getTime() ?? Infinity;
    if (plannedAt > untilMs) return undefined;
    // An older process that is still listed may have died, or may be about to start the run by its slower clock.
    const mayStart = this.#others.some(({ startedAt }) => startedAt < plannedAt);
    return { plannedAt, untilMs, certainAt: plannedAt + (mayStart ? CLOCKS_DIFFER_MS : 0) };
  }
}
