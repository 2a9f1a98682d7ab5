/** Reads and changes schedules. */
import { schedulesIn } from '@quorate/api/recipes/schedule/schedule';
import { keysOf, PREFIX } from '@quorate/api/recipes/schedule/state';
import type { NamesRequest, Paged, Schedule, WorkCalls } from '@quorate/ui/protocol/work';
import type { CallContext } from '../common/call.js';
import { notFound } from '../common/errors.js';
import { pageOf, readableNames, rowsOf } from './pages.js';

export async function listSchedules(request: NamesRequest, context: CallContext): Promise<Paged<Schedule>> {
  const { store, signal } = context;
  const names = await readableNames(context, {
    prefix: PREFIX,
    namesIn: (keys) => schedulesIn(store, keys, { signal }),
    homeOf: (name) => keysOf(name).prefix,
  });
  const page = pageOf(names, request);
  const rows = await rowsOf(page.rows, (name) => store.scheduled(name).status({ signal }));
  return { ...page, rows: rows.filter((row) => row !== undefined) };
}

export async function changeSchedule(
  { name, change }: WorkCalls['schedule/change']['request'],
  { store, signal }: CallContext,
): Promise<void> {
  if ((await store.scheduled(name)[change]({ signal })) === false) {
    throw notFound('no process of release 0.5.0 or later has recorded a schedule of this name');
  }
}
