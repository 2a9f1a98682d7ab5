/** Reads and changes schedules. */
import { keysOf, SCHEDULES_PREFIX, scheduleNameOf } from '@quorate/api/internal';
import type { NamesRequest, Paged, Schedule, WorkCalls } from '@quorate/ui/protocol/work';
import type { PageCallContext } from '../common/call.js';
import { notFound } from '../common/errors.js';
import { boundedStore, readOrFallback } from './bounded-store.js';
import { keyOf, listRows, mayRead } from './pages.js';

/** Maximum bytes read for one schedule: three times what the records of 1,000 processes take. */
const SCHEDULE_BYTES_MAX = 512 * 1024;
/** Number of processes in a row of the list, which only shows whether there are any. */
const LISTED_PROCESSES_MAX = 20;

function errorRowOf(name: string, problem: string): Schedule {
  return { name, paused: false, runs: [], processes: [], problem };
}

export function listSchedules(request: NamesRequest, context: PageCallContext): Promise<Paged<Schedule>> {
  const { door, signal } = context;
  const store = boundedStore(context, SCHEDULE_BYTES_MAX);
  return listRows<Schedule>(request, context, {
    prefix: SCHEDULES_PREFIX,
    nameIn: (key) => {
      const name = scheduleNameOf(key);
      if (name === undefined || !key.toString('latin1').endsWith('/last')) return name;
      // Skip the `last` key if the schedule also has a settings key, so that the schedule is listed once.
      const settings = keyOf(keysOf(name).settings);
      const isDouble =
        mayRead(context, { from: settings, end: `${settings}\0` }) && door.store().get(settings) !== undefined;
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
  if ((await store.scheduled(name)[change]({ signal })) === false) {
    throw notFound('schedule not found: no process has registered this schedule');
  }
}
