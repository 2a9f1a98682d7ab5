/**
 * Cron schedules: each run is executed by one of the processes that take part. state.ts describes what is stored.
 *
 * A process reads the schedule whenever a run falls due or a key changes. If the lock is free, the process tries to
 * start the first of these: a run that has begun and not ended, the run that is due, a triggered run. The transaction
 * that starts a run requires that nothing was written since the read, so only one process succeeds.
 */

import { onAbort } from '@quorate/runtime/on-abort';
import { checks } from '@quorate/store/arguments/store-checks';
import type { BasicStore } from '@quorate/store/basic-store';
import { pause } from '@quorate/store/common/clock';
import { StoreError } from '@quorate/store/common/errors';
import { linkSignals } from '@quorate/store/common/signals';
import { startDeadline } from '../common/deadline.js';
import { follow } from '../common/follow.js';
import { callHook, retryUntilAborted, warn } from '../common/retry.js';
import type { NextTime } from '../cron/cron.js';
import { type MissedRun, MissedRunDetector } from './missed-runs.js';
import { noteRunning, refuseMistakes } from './mistakes.js';
import { type Run, SCHEDULE_CHECKS, type ScheduleOptions } from './options.js';
import { SchedulePlan } from './plan.js';
import { publishPresence } from './presence.js';
import { type PendingRun, Runner, type ScheduleParticipant } from './runner.js';
import { keysOf, readScheduleState, type ScheduleState } from './state.js';

/** Maximum sleep in milliseconds before rereading the wall clock, which may have been adjusted. */
const WAIT_MS_MAX = 60_000;

/** Runs `work` on a cron schedule until the signal is aborted or the store is closed. */
export async function schedule(
  store: BasicStore,
  name: string,
  pattern: string,
  work: (run: Run) => unknown,
  options?: ScheduleOptions,
): Promise<void> {
  checks.optionsComeLast('schedule(name, pattern, work, options)', work, options);
  const {
    timeZone = 'UTC',
    signal,
    deadlineMs,
    ttlMs = 10_000,
    attempts = 10,
    catchUp = false,
    onError: hook = (error: unknown) => warn(`the schedule ${name}`, error),
  } = checks.optionsOf('schedule', options, SCHEDULE_CHECKS);

  // Import lazily: few programs need the cron library.
  const { parseCron } = await import('../cron/cron.js');
  const nextTime = parseCron(checks.text('pattern', pattern), timeZone);
  checks.callback()('work', work);
  const keys = keysOf(checks.name('name', name));

  const startedAt = store.clock.dateMs();
  if (deadlineMs !== undefined) await waitForStore(store, name, deadlineMs, signal);

  const given = { name, pattern, timeZone, work };
  if (signal?.aborted !== true) refuseMistakes(store, given);
  const interrupted = linkSignals(signal, store.closing);
  const stopping = linkSignals(interrupted.signal, store.draining);
  if (!stopping.signal.aborted) noteRunning(store, given, stopping.signal);

  const signals = { stopping: stopping.signal, interrupted: interrupted.signal };
  const onError = (error: unknown): void => void callHook(`onError of the schedule ${name}`, () => hook(error));
  const scheduler = new Scheduler(
    { store, name, keys, work, onError, ttlMs, attempts, catchUp, ...signals },
    nextTime,
    startedAt,
  );
  const settings = { process: store.processName, startedAt, pattern, timeZone, ttlMs, attempts };

  const errors: unknown[] = [];
  const failed = (error: unknown): void => {
    if (!stopping.signal.aborted || !(error instanceof StoreError)) errors.push(error);
    interrupted.abort(error);
  };

  const read = (): Promise<ScheduleState> => readScheduleState(store, keys, { signal: stopping.signal }, true);
  const found = await retryUntilAborted(store, stopping.signal, read).catch(failed);
  if (found !== undefined) {
    const misses = new MissedRunDetector(nextTime, settings, found);
    await Promise.all([
      scheduler.run(misses).then(() => interrupted.abort(), failed),
      scheduler.watch().catch(failed),
      publishPresence(store, keys, settings, misses.sinceMs, interrupted.signal).catch(failed),
    ]);
  }

  stopping.end();
  interrupted.end();
  if (errors.length > 0) throw errors[0];
  store.throwIfStopped(signal);
}

/** Rejects if the store does not respond before the deadline. */
async function waitForStore(store: BasicStore, name: string, deadlineMs: number, signal?: AbortSignal): Promise<void> {
  const controller = linkSignals(signal, store.draining);
  const deadline = startDeadline(store, name, controller, deadlineMs);
  try {
    await retryUntilAborted(store, controller.signal, () =>
      store.kv.get(keysOf(name).last, { signal: controller.signal }),
    );
    deadline.throwIfMissed();
  } finally {
    deadline.clear();
    controller.end();
  }
}

class Scheduler {
  readonly #participant: ScheduleParticipant;
  readonly #plan: SchedulePlan;
  readonly #runner: Runner;
  /** Aborted when a key has changed since the last read began. */
  #changed = new AbortController();

  constructor(participant: ScheduleParticipant, nextTime: NextTime, startedAt: number) {
    this.#participant = participant;
    this.#plan = new SchedulePlan(participant.name, nextTime, participant.store.clock, startedAt);
    this.#runner = new Runner(participant);
  }

  async watch(): Promise<void> {
    const { store, keys, interrupted } = this.#participant;
    for await (const change of follow(store, { prefix: keys.prefix }, { signal: interrupted, keysOnly: true })) {
      this.#runner.abortIfLockDeleted(change);
      this.#changed.abort(null);
    }
  }

  /** Resolves when the process stops, or the pattern has no further time. */
  async run(misses: MissedRunDetector): Promise<void> {
    const { store, keys, catchUp, stopping: signal } = this.#participant;
    const unsubscribe = onAbort(signal, () => this.#changed.abort(null));
    try {
      while (!signal.aborted) {
        this.#changed = new AbortController();
        const requestedMs = store.clock.dateMs();
        const state = await retryUntilAborted(store, signal, () => readScheduleState(store, keys, { signal }));
        if (state === undefined) return;
        if (this.#plan.replanIfClockSetBack()) continue;

        const wanted = this.#nextPendingRun(state, requestedMs);
        const miss = this.#unlessPlanned(misses.findFirst(state, requestedMs));
        // The next run would hide the missed run, so handle the missed run first, even if another process might still
        // start it.
        if (miss !== undefined && (catchUp || wanted !== undefined || miss.certainAt <= requestedMs)) {
          if (catchUp) await this.#runner.run(state, { plannedAt: miss.plannedAt, triggered: false });
          else await this.#runner.recordMissedRun(state, miss);
          continue;
        }

        if (wanted === undefined && this.#plan.nextMs === Infinity) return;
        if (wanted !== undefined && state.holder === undefined) await this.#runner.run(state, wanted);
        else await this.#sleep(this.#plan.isDue ? Infinity : Math.min(this.#plan.nextMs, miss?.certainAt ?? Infinity));
      }
    } finally {
      unsubscribe();
    }
  }

  #nextPendingRun(state: ScheduleState, requestedMs: number): PendingRun | undefined {
    const plan = this.#plan;
    plan.update(state, requestedMs, this.#participant.store.clock.dateMs());
    if (state.begun !== undefined) return state.begun;
    if (plan.isDue) return { plannedAt: plan.nextMs, triggered: false };
    return state.triggeredAt === undefined ? undefined : { plannedAt: state.triggeredAt, triggered: true };
  }

  /**
   * Ignores a missed run that the plan already covers. The plan can hold a time from before the process started: after
   * the clock was set back.
   */
  #unlessPlanned(miss: MissedRun | undefined): MissedRun | undefined {
    return miss !== undefined && miss.plannedAt < this.#plan.nextMs ? miss : undefined;
  }

  /** Waits until the wall clock shows `untilMs` or is set back, or a key changes. */
  async #sleep(untilMs: number): Promise<void> {
    const { clock } = this.#participant.store;
    const { signal } = this.#changed;
    while (!signal.aborted && clock.dateMs() < untilMs && !this.#plan.replanIfClockSetBack()) {
      await pause(clock, Math.min(untilMs - clock.dateMs(), WAIT_MS_MAX), signal);
      // Reading once a minute finds a free lock even if the watch is stuck at a member that has lost its cluster.
      if (untilMs === Infinity) return;
    }
  }
}
