/** Administration of schedules: list, inspect, trigger, pause and destroy. None of these calls executes runs. */

import { CALL_OPTION_CHECKS, type CallOptions } from '@quorate/store/arguments/call-options';
import type { OptionChecks } from '@quorate/store/arguments/checks';
import { checks } from '@quorate/store/arguments/store-checks';
import { decodeUtf8 } from '@quorate/store/arguments/values';
import { op, when } from '@quorate/store/backend/operations';
import { BasicStore } from '@quorate/store/basic-store';
import { shareDeadline } from '@quorate/store/common/bounds';
import { StoreError } from '@quorate/store/common/errors';
import { withFallback } from '@quorate/store/common/fallback';
import { truncateText } from '@quorate/store/common/records';
import { addCallerStacks } from '@quorate/store/common/stacks';
import { commitWithReserve } from '../common/reserve.js';
import {
  type EndedRun,
  handledUntilMs,
  keysOf,
  readScheduleState,
  SCHEDULES_PREFIX,
  type ScheduleKeys,
  type ScheduleProcess,
  type StartedRun,
  scheduleNameOf,
  toStartedRun,
} from './state.js';

export interface SchedulesOptions extends CallOptions {
  /**
   * Prefix of the schedule names. A user needs the permission to read all keys with this prefix. Default: every
   * schedule.
   */
  readonly prefix?: string | undefined;
}

const SCHEDULES_CHECKS: OptionChecks<SchedulesOptions> = { ...CALL_OPTION_CHECKS, prefix: checks.text };

/** A schedule at one revision. Times are milliseconds since 1970. */
export interface ScheduleStatus {
  readonly name: string;
  /** Pattern of the newest process. Absent if no process has reported one. */
  readonly pattern?: string;
  readonly timeZone?: string;
  readonly paused: boolean;
  /** Next planned run time, by the caller's clock. Absent while the schedule is paused. */
  readonly nextAt?: number;
  /** First planned time that has passed since the last run. Present only while no process runs the schedule. */
  readonly missedAt?: number;
  /** Time of a call to trigger() whose run has not begun. */
  readonly triggeredAt?: number;
  /** The run in progress. It has only `process` if the store has no record of the run's start. */
  readonly running?: Pick<StartedRun, 'process'> & Partial<StartedRun>;
  /** A run that has lost its process, and waits to be repeated. */
  readonly interrupted?: StartedRun;
  /** The last ten runs that have ended or were missed, newest first. */
  readonly runs: readonly EndedRun[];
  /** The processes that run the schedule, oldest first. A process that has died stays listed for up to a minute. */
  readonly processes: readonly ScheduleProcess[];
  /** Description of an invalid stored record. The other fields leave that record out. */
  readonly problem?: string;
}

export async function schedules(store: BasicStore, options?: SchedulesOptions): Promise<readonly string[]> {
  const { prefix = '', ...call } = checks.optionsOf('schedules', options, SCHEDULES_CHECKS);
  const { keyValues } = await store.kv.range({ prefix: SCHEDULES_PREFIX + prefix, keysOnly: true, ...call });
  return [...new Set(keyValues.flatMap(({ key }) => scheduleNameOf(key) ?? []))].toSorted();
}

export class Schedule {
  static {
    addCallerStacks(Schedule.prototype);
  }

  readonly #store: BasicStore;
  readonly #name: string;
  readonly #keys: ScheduleKeys;

  /** Created by Store.scheduled(). */
  constructor(store: BasicStore, name: string) {
    this.#store = store;
    this.#name = checks.name('name', name);
    this.#keys = keysOf(name);
  }

  /** Reads the schedule's settings, processes and runs. Returns undefined if no schedule has this name. */
  async status(options?: CallOptions): Promise<ScheduleStatus | undefined> {
    const state = await readScheduleState(
      this.#store,
      this.#keys,
      checks.optionsOf('status', options, CALL_OPTION_CHECKS),
      true,
    );
    const { holder, paused, triggeredAt, runs, processes, badKeys } = state;
    const settings = processes.at(-1) ?? state.settings;
    if ((settings ?? state.last ?? holder ?? badKeys[0]) === undefined) return undefined;

    const begun = state.begun && toStartedRun(state.begun);
    const nowMs = this.#store.clock.dateMs();
    const hasNoProcess = processes.length === 0 && holder === undefined;
    const sinceMs = Math.max(handledUntilMs(state), state.sinceMs ?? 0);
    const dates = hasNoProcess ? [nowMs, sinceMs] : [nowMs];
    const times = settings === undefined || paused ? [] : await timesAfter(settings, dates);
    const [nextAt, dueAt] = typeof times === 'string' ? [] : times;

    const optional = {
      pattern: settings?.pattern,
      timeZone: settings?.timeZone,
      nextAt,
      missedAt: dueAt !== undefined && dueAt < nowMs ? dueAt : undefined,
      triggeredAt,
      running:
        holder && ((state.isRunInProgress ? begun : undefined) ?? { process: truncateText(decodeUtf8(holder.value)) }),
      interrupted: state.isRunInProgress ? undefined : begun,
      problem: problemOf(badKeys) ?? (typeof times === 'string' ? times : undefined),
    };
    const present = Object.fromEntries(Object.entries(optional).filter(([, value]) => value !== undefined));
    return { name: this.#name, ...present, paused, runs, processes };
  }

  /**
   * Asks for a run now, also of a paused schedule. The run waits for a run in progress, or for a process to take part.
   * Calls before its start share the run. Returns false if no process has recorded a schedule of this name.
   */
  async trigger(options?: CallOptions): Promise<boolean> {
    const call = checks.optionsOf('trigger', options, CALL_OPTION_CHECKS);
    return await this.#put(this.#keys.trigger, String(this.#store.clock.dateMs()), call);
  }

  /**
   * Makes all processes skip the planned runs until resume(). A run that has begun goes on. Returns false if no process
   * has recorded a schedule of this name.
   */
  async pause(options?: CallOptions): Promise<boolean> {
    const call = checks.optionsOf('pause', options, CALL_OPTION_CHECKS);
    return (
      await withFallback(BasicStore.backendOf(this.#store), call, (bounds) => this.#put(this.#keys.paused, '', bounds))
    ).result;
  }

  /** Lets a paused schedule go on with its next planned time. */
  async resume(options?: CallOptions): Promise<void> {
    const call = checks.optionsOf('resume', options, CALL_OPTION_CHECKS);
    const [store, { paused, resumed }] = [this.#store, this.#keys];
    const writes = [op.delete(paused), op.put(resumed, String(store.clock.dateMs()))];
    await withFallback(BasicStore.backendOf(store), call, (bounds) =>
      commitWithReserve(store, [when.exists(paused)], writes, [], bounds),
    );
  }

  /**
   * Deletes all that is stored about the schedule, including an interrupted run. Rejects with `conflict` while a
   * process takes part.
   */
  async destroy(options?: CallOptions): Promise<void> {
    const [store, keys] = [this.#store, this.#keys];
    const remaining = shareDeadline(store.clock, checks.optionsOf('destroy', options, CALL_OPTION_CHECKS));
    const deletions = [op.delete(keys.last), op.delete({ prefix: keys.own })];

    for (;;) {
      const { holder, processes, unchanged } = await readScheduleState(store, keys, remaining(), true);
      const process = holder === undefined ? processes[0]?.process : truncateText(decodeUtf8(holder.value));
      if (process !== undefined) {
        throw new StoreError(
          'conflict',
          'rejected',
          `${process} is still running the schedule ${this.#name}: stop the schedule in every process first`,
        );
      }

      if ((await commitWithReserve(store, unchanged, deletions, [], remaining())).succeeded) return;
    }
  }

  async #put(key: string, value: string, call: CallOptions): Promise<boolean> {
    return (await commitWithReserve(this.#store, [when.exists(this.#keys.settings)], [op.put(key, value)], [], call))
      .succeeded;
  }
}

function problemOf([first, ...others]: readonly Uint8Array[]): string | undefined {
  const more = others.length === 0 ? '' : ` (the same applies to ${others.length} more of the schedule's keys)`;
  return first && `the value of ${truncateText(decodeUtf8(first))} is too large or is not a schedule record${more}`;
}

async function timesAfter(
  { pattern, timeZone }: ScheduleProcess,
  datesMs: readonly number[],
): Promise<readonly (number | undefined)[] | string> {
  return (await import('../cron/cron.js')).storedTimesAfter(pattern, timeZone, datesMs);
}
