/** Reads and changes schedules. */
import { keysOf, nameIn, SCHEDULES_PREFIX } from '@quorate/api/internal';
import type { NamesRequest, Paged, Schedule, WorkCalls } from '@quorate/ui/protocol/work';
import type { PageCallContext } from '../common/call.js';
import { notFound } from '../common/errors.js';
import { boundedStore, unlessBad } from './bounded-store.js';
import { keyOf, listRows, mayRead } from './pages.js';

/** Most bytes that are read of one schedule. A thousand processes take a third of it. */
const SCHEDULE_BYTES_MAX = 512 * 1024;
/** Number of processes in a row of the list, which only shows whether there are any. */
const LISTED_PROCESSES_MAX = 20;

function badRowOf(name: string, problem: string): Schedule {
  return { name, paused: false, runs: [], processes: [], problem };
}

export function listSchedules(request: NamesRequest, context: PageCallContext): Promise<Paged<Schedule>> {
  const { door, signal } = context;
  const store = boundedStore(context, SCHEDULE_BYTES_MAX);
  return listRows<Schedule>(request, context, {
    prefix: SCHEDULES_PREFIX,
    nameIn: (key) => {
      const name = nameIn(key);
      if (name === undefined || !key.toString('latin1').endsWith('/last')) return name;
      // A schedule that has both keys counts with its settings.
      const settings = keyOf(keysOf(name).settings);
      const isDouble =
        mayRead(context, { from: settings, end: `${settings}\0` }) && door.store().get(settings) !== undefined;
      return isDouble ? undefined : name;
    },
    homeOf: (name) => keysOf(name).prefix,
    together: 2,
    rowOf: async (name) => {
      const status = await store.scheduled(name).status({ signal });
      return status && { ...status, processes: status.processes.slice(-LISTED_PROCESSES_MAX) };
    },
    badRowOf,
  });
}

export function showSchedule(name: string, context: PageCallContext): Promise<Schedule | undefined> {
  const status = boundedStore(context, SCHEDULE_BYTES_MAX).scheduled(name).status({ signal: context.signal });
  return unlessBad<Schedule | undefined>(status, (problem) => badRowOf(name, problem));
}

export async function changeSchedule(
  { name, change }: WorkCalls['schedule/change']['request'],
  { store, signal }: PageCallContext,
): Promise<void> {
  if ((await store.scheduled(name)[change]({ signal })) === false) {
    throw notFound('no process of release 0.5.0 or later has recorded a schedule of this name');
  }
}
