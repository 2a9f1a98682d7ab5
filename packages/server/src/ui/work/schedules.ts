/** Reads and changes schedules. */
import { op, StoreError, when } from '@quorate/api';
import { keysOf, SCHEDULES_PREFIX, scheduleNameOf } from '@quorate/recipes/internal';
import type { NamesRequest, OnceResponse, Paged, Schedule, WorkCalls } from '@quorate/ui/protocol/work';
import type { PageCallContext } from '../common/call.js';
import { notFound } from '../common/errors.js';
import { boundedStore, readOrFallback } from './bounded-store.js';
import { keyOf, listRows, mayRead } from './pages.js';

/** Maximum bytes read for one schedule: three times what the records of 1,000 processes take. */
const SCHEDULE_BYTES_MAX = 512 * 1024;
/** Number of processes in a row of the list, which only shows whether there are any. */
const LISTED_PROCESSES_MAX = 20;

/** Milliseconds for which a request for a run is remembered. */
const REQUEST_TTL_MS = 600_000;
const NOT_FOUND = notFound('schedule not found: no process has registered this schedule');

function errorRowOf(name: string, problem: string): Schedule {
  return { name, paused: false, runs: [], processes: [], problem };
}

export function listSchedules(request: NamesRequest, context: PageCallContext): Promise<Paged<Schedule>> {
  const { executor, signal } = context;
  const store = boundedStore(context, SCHEDULE_BYTES_MAX);
  return listRows<Schedule>(request, context, {
    prefix: SCHEDULES_PREFIX,
    nameIn: (key) => {
      const name = scheduleNameOf(key);
      if (name === undefined || !key.toString('latin1').endsWith('/last')) return name;
      // Skip the `last` key if the schedule also has a settings key, so that the schedule is listed once.
      const settings = keyOf(keysOf(name).settings);
      const isDouble =
        mayRead(context, { from: settings, end: `${settings}\0` }) && executor.store().get(settings) !== undefined;
      return isDouble ? undefined : name;
    },
    dataPrefixOf: (name) => keysOf(name).prefix,
    batchSize: 2,
    rowOf: async (name) => {
      const status = await store.scheduled(name).status({ signal });
      return status && { ...status, processes: status.processes.slice(-LISTED_PROCESSES_MAX) };
    },
    errorRowOf,
  });
}

export function showSchedule(name: string, context: PageCallContext): Promise<Schedule | undefined> {
  const status = boundedStore(context, SCHEDULE_BYTES_MAX).scheduled(name).status({ signal: context.signal });
  return readOrFallback<Schedule | undefined>(status, (problem) => errorRowOf(name, problem));
}

export async function changeSchedule(
  { name, change }: WorkCalls['schedule/change']['request'],
  { store, signal }: PageCallContext,
): Promise<void> {
  if ((await store.scheduled(name)[change]({ signal })) === false) throw NOT_FOUND;
}

/** Like trigger(), but a repeated request starts no second run. */
export async function triggerSchedule(
  { name, once }: WorkCalls['schedule/trigger']['request'],
  { store, signal }: PageCallContext,
): Promise<OnceResponse> {
  const keys = keysOf(name);
  // The option `once` would not do: a user's permission on `NAME/` does not cover its marker for a schedule's keys.
  const marker = `${keys.own}requests/${once}`;
  const writes = [op.put(keys.trigger, String(store.clock.dateMs())), op.put(marker, '', { ttlMs: REQUEST_TTL_MS })];
  try {
    const txn = store.txn().when(when.exists(keys.settings), when.absent(marker));
    if ((await txn.do(...writes).commit({ signal })).succeeded) return { isRepeat: false };
  } catch (error) {
    // A full store has no room for the marker, and the run may be the one that frees space.
    if (!(error instanceof StoreError) || error.kind !== 'no-space') throw error;
    if (await store.scheduled(name).trigger({ signal })) return { isRepeat: false };
  }

  if ((await store.kv.get(marker, { signal })) === undefined) throw NOT_FOUND;
  return { isRepeat: true };
}
