/**
 * Cron schedules: each run is executed by one of the participating processes.
 *
 * When a run is due, all processes compete for a lock. The winner does the work and records the run; the others see the record and skip the
 * run. If the winner dies before recording the run, the next process in line takes over.
 */
import { CALL } from '../arguments/call-options.js';
import type { Table } from '../arguments/checks.js';
import { checks } from '../arguments/kinds.js';
import { textOf } from '../arguments/values.js';
import { pause } from '../common/clock.js';
import { StoreError } from '../common/errors.js';
import { linked } from '../common/signals.js';
import type { BasicStore } from '../store/basic-store.js';
import { deadlineOf } from './deadline.js';
import { isPassingSomeDay, persist, warn } from './retry.js';
import { acquire, type Hold } from './wait-queue.js';

export interface ScheduleOptions {
  /** Time zone of the cron pattern, such as `Europe/Berlin`. Default: UTC, because the processes may be in different time zones. */
  readonly timeZone?: string;
  /** Milliseconds until another process takes over if this process dies. Default: 10,000. */
  readonly ttlMs?: number;
  /** Timeout in milliseconds for the first contact with the store. During later outages, the schedule simply waits. Default: no limit. */
  readonly deadlineMs?: number;
  /** Ends the schedule in this process when aborted. */
  readonly signal?: AbortSignal;
  /** Called when a run throws. The schedule continues. Default: emits a process warning. */
  readonly onError?: (error: unknown) => void;
}

/**
 * One scheduled run, which also acts as a lock. Pass the run as the `fence` option of writes, and stop working when its `signal` is
 * aborted.
 */
export interface Run extends Hold {
  /** The run's scheduled start time. */
  readonly plannedAt: Date;
}

const SCHEDULE: Table<ScheduleOptions> = {
  timeZone: checks.text,
  ttlMs: checks.storedTime(1),
  ...CALL,
  onError: checks.callback(),
};

/** Maximum sleep in milliseconds before rereading the wall clock, which may have been adjusted. */
const WAIT_MS_MAX = 60_000;
/** Maximum tolerated clock skew between processes, in milliseconds. */
const CLOCKS_DIFFER_MS = 60_000;
/** Key prefix, so that a schedule does not collide with a lock of the same name. */
const PREFIX = 'quorate/schedules/';

/**
 * Runs `work` on a cron schedule until the signal is aborted or the store is closed.
 * Skips any run that is due while the previous run is still in progress.
 */
export async function schedule(
  store: BasicStore,
  name: string,
  pattern: string,
  work: (run: Run) => unknown,
  options?: ScheduleOptions,
): Promise<void> {
  const {
    timeZone = 'UTC',
    signal,
    deadlineMs,
    ttlMs = 10_000,
    onError = (error: unknown) => warn(`the schedule ${name}`, error),
  } = checks.optionsOf('schedule', options, SCHEDULE);
  // Import lazily: few programs need the cron library.
  const { timesOf } = await import('./times.js');
  const times = timesOf(checks.text('pattern', pattern), timeZone);
  const run = checks.callback<typeof work>()('work', work);
  checks.name('name', name);
  if (deadlineMs !== undefined) await reach(store, name, deadlineMs, signal);
  const ends = linked(signal, store.closing);
  try {
    while (!ends.signal.aborted) {
      const next = times.nextRun(new Date(store.clock.dateMs()));
      if (next === null) return;
      for (let leftMs = 1; leftMs > 0 && !ends.signal.aborted; ) {
        leftMs = next.getTime() - store.clock.dateMs();
        if (leftMs > 0) await pause(store.clock, Math.min(leftMs, WAIT_MS_MAX), ends.signal);
      }
      const once = (): ReturnType<typeof runOnce> => runOnce(store, name, next, { ttlMs, signal: ends.signal }, run);
      const ended = await persist(store, ends.signal, once, isPassingSomeDay);
      if (ended?.error !== undefined) onError(ended.error);
    }
  } catch (error) {
    if (!ends.signal.aborted || !(error instanceof StoreError)) throw error;
  } finally {
    ends.end();
  }
}

/**
 * Rejects if the store does not answer before the deadline. Without this check, an unreachable store would go unnoticed until the first
 * run.
 */
async function reach(store: BasicStore, name: string, deadlineMs: number, signal?: AbortSignal): Promise<void> {
  const ends = linked(signal, store.closing);
  const deadline = deadlineOf(store, name, ends, deadlineMs);
  try {
    await persist(store, ends.signal, () => store.kv.get(`${PREFIX}${name}/last`, { signal: ends.signal }));
    deadline.throwIfMissed();
  } finally {
    deadline.clear();
    ends.end();
  }
}

/** Executes the run scheduled for `plannedAt`, unless another process already has. */
async function runOnce(
  store: BasicStore,
  name: string,
  plannedAt: Date,
  options: { readonly ttlMs: number; readonly signal: AbortSignal },
  work: (run: Run) => unknown,
): Promise<{ readonly error?: unknown }> {
  const record = `${PREFIX}${name}/last`;
  const isDone = async (): Promise<boolean> => {
    const last = await store.kv.get(record, { signal: options.signal });
    const doneMs = last === undefined ? 0 : Date.parse(textOf(last.value));
    if (doneMs <= store.clock.dateMs() + CLOCKS_DIFFER_MS) return doneMs >= plannedAt.getTime();
    // Ignore a last-run time that lies in the future. Otherwise one process with a wrong clock could make all processes skip their runs.
    const date = new Date(doneMs).toISOString();
    globalThis.process?.emitWarning(`the schedule ${name} was run by a process whose clock says ${date}`);
    return false;
  };
  if (await isDone()) return {};
  const hold = await acquire(store, `${PREFIX}${name}/run`, options, { value: store.processName });
  const ends = linked(hold.signal, options.signal);
  try {
    if ((await isDone()) || ends.signal.aborted) return {};
    let ended: { readonly error?: unknown } = {};
    try {
      await work({ ...hold, signal: ends.signal, plannedAt });
    } catch (error) {
      // If the run lost its lock or was aborted, do not record it as done. Another process then repeats the run.
      if (ends.signal.aborted) return {};
      ended = { error };
    }
    // Record the run even if it failed. Otherwise each of the other processes would repeat the run and hit the same error.
    const keep = (): Promise<unknown> => store.kv.put(record, plannedAt.toISOString(), { fence: hold });
    await persist(store, store.closed, keep, isPassingSomeDay);
    return ended;
  } catch (error) {
    if (!(error instanceof StoreError) || error.kind !== 'lock-lost') throw error;
    // The run has lost its lock, so abort the run. The next waiting process will repeat it.
    ends.abort(error);
    return {};
  } finally {
    ends.end();
    await hold.release();
  }
}
