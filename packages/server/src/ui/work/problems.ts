/** Finds failed jobs and missed runs for the overview. A healthy queue or schedule costs a few lookups, however many jobs it has. */
import { parseRecord } from '@quorate/api/common';
import {
  isMissed,
  keysOf,
  parseRuns,
  QUEUES_PREFIX,
  QueueKeys,
  queueIn,
  SCHEDULES_PREFIX,
  scheduleNameOf,
} from '@quorate/api/internal';
import { rangeOf } from '@quorate/store';
import { BYTES_PER_WORK } from '@quorate/store/browse/view';
import { keyRangeOf, prefixInterval } from '@quorate/store/keyspace/key-ranges';
import { NO_VERSION } from '@quorate/store/keyspace/versions';
import type { AffectedNames, WorkProblems } from '@quorate/ui/protocol/work';
import type { PageCallContext } from '../common/call.js';
import { keyOf, mayRead, NAME_CHARS_MAX, PAGE_ROWS, rowsOf } from './pages.js';
import { showSchedule } from './schedules.js';
import { inSlices } from './slices.js';

/** Max keys that are visited in the list of queues, and in that of schedules. */
const KEYS_MAX = 20_000;
/** Work of the lookups for one key. */
const LOOKUPS_WORK = 32;
const LISTED_NAMES_MAX = 3;

class Tally implements AffectedNames {
  count = 0;
  readonly names: string[] = [];
  isMore = false;

  add(name: string): void {
    this.count += 1;
    if (this.names.length < LISTED_NAMES_MAX) this.names.push(name);
  }
}

/** Visits the readable keys below a prefix. Returns whether keys remain. */
function visitKeys(context: PageCallContext, prefix: string, visit: (key: Buffer) => void): Promise<boolean> {
  return inSlices(context, function* (view) {
    const keys = view.walk(view.visibleIntervals([prefixInterval(prefix)]), view.revision);
    for (let left = KEYS_MAX, key = keys.key; key !== undefined && left > 0; left--, keys.next(), key = keys.key) {
      if (view.spend(LOOKUPS_WORK + key.length / BYTES_PER_WORK)) yield;
      const exists = (yield* view.versionAt(keys.head, view.revision)) !== NO_VERSION;
      if (exists && key.length <= NAME_CHARS_MAX) visit(Buffer.from(key, 'latin1'));
    }
    return keys.key !== undefined;
  });
}

export function countUnderPrefix({ door }: PageCallContext, prefix: string): number {
  const { key, rangeEnd } = keyRangeOf(prefixInterval(keyOf(prefix)));
  const result = door.store().range(rangeOf(key, rangeEnd, { countOnly: true }));
  return result.kind === 'range' ? result.count : 0;
}

async function failedJobsOf(context: PageCallContext): Promise<Omit<WorkProblems, 'schedules'>> {
  const queues = new Tally();
  let failedJobs = 0;
  queues.isMore = await visitKeys(context, QUEUES_PREFIX, (key) => {
    const name = queueIn(key);
    if (name === undefined) return;
    const keys = new QueueKeys(name);
    const count = countUnderPrefix(context, keys.of('failed', ''));
    if (count === 0 || !mayRead(context, prefixInterval(keyOf(keys.prefix)))) return;
    failedJobs += count;
    queues.add(name);
  });
  return { failedJobs, queues };
}

async function missedRunsOf(context: PageCallContext): Promise<AffectedNames> {
  const schedules = new Tally();
  const withoutProcesses: string[] = [];
  const isCut = await visitKeys(context, SCHEDULES_PREFIX, (key) => {
    const name = scheduleNameOf(key);
    if (name === undefined) return;
    const keys = keysOf(name);
    if (String(key) !== keys.settings || !mayRead(context, prefixInterval(keyOf(keys.prefix)))) return;
    const runs = context.door.store().get(keyOf(keys.runs));
    if (runs !== undefined && isMissed(parseRuns(parseRecord(runs.value))?.[0])) schedules.add(name);
    else if (withoutProcesses.length <= PAGE_ROWS && countUnderPrefix(context, keys.processes) === 0)
      withoutProcesses.push(name);
  });
  // A schedule without processes records nothing, so its pattern must be evaluated, which can take milliseconds.
  const rows = await rowsOf(withoutProcesses.slice(0, PAGE_ROWS), (name) => showSchedule(name, context), 2);
  for (const row of rows) if (row?.missedAt !== undefined) schedules.add(row.name);
  schedules.isMore = isCut || withoutProcesses.length > PAGE_ROWS;
  return schedules;
}

export async function findProblems(context: PageCallContext): Promise<WorkProblems> {
  // The empty transaction waits until this member has all earlier writes.
  await context.store.txn().commit({ signal: context.signal });
  return { ...(await failedJobsOf(context)), schedules: await missedRunsOf(context) };
}
