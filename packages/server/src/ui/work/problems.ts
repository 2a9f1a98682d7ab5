/** Finds failed and stuck work for the overview. A healthy queue or schedule costs a few lookups, whatever its size. */

import { QUEUES_PREFIX, QueueKeys, queueIn, REPEAT_IDS } from '@quorate/queue/internal';
import { isMissed, keysOf, parseRuns, SCHEDULES_PREFIX, scheduleNameOf } from '@quorate/recipes/internal';
import { BYTES_PER_WORK } from '@quorate/state-machine/browse/view';
import { prefixInterval } from '@quorate/state-machine/keyspace/key-ranges';
import { NO_VERSION } from '@quorate/state-machine/keyspace/versions';
import { parseRecord } from '@quorate/store/common';
import type { AffectedNames, WorkProblems } from '@quorate/ui/protocol/work';
import type { PageCallContext } from '../common/call.js';
import { countUnderPrefix, keyOf, mayRead, NAME_CHARS_MAX, PAGE_ROWS, rowsOf } from './pages.js';
import { showSchedule } from './schedules.js';
import { inSlices } from './slices.js';

/** Max keys that are visited in the list of queues, and in that of schedules. */
const KEYS_MAX = 20_000;
/** Work of the lookups for one key. */
const LOOKUPS_WORK = 96;
const LISTED_NAMES_MAX = 3;

type ScheduleProblems = Pick<WorkProblems, 'schedules' | 'failedSchedules'>;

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

/** Counts what waits without a worker, by the rule of the metric `quorate_queue_unattended_jobs`. */
function unattendedOf(context: PageCallContext, keys: QueueKeys): { jobs: number; repeats: number } | undefined {
  const count = (prefix: string): number => countUnderPrefix(context, prefix);
  if ([keys.workers, keys.of('claims', ''), keys.paused].some((prefix) => count(prefix) > 0)) return undefined;
  const undelayed = (ids: string): number => count(keys.of('jobs', ids)) - count(keys.of('delays', ids));
  const repeats = undelayed(REPEAT_IDS);
  return { jobs: undelayed('') - repeats, repeats: repeats - count(keys.behind(REPEAT_IDS)) };
}

async function queueProblemsOf(context: PageCallContext): Promise<Omit<WorkProblems, keyof ScheduleProblems>> {
  const queues = new Tally();
  const unattendedQueues = new Tally();
  const overdueRepeats = new Tally();
  let failedJobs = 0;
  queues.isMore = await visitKeys(context, QUEUES_PREFIX, (key) => {
    const name = queueIn(key);
    if (name === undefined) return;
    const keys = new QueueKeys(name);
    if (!mayRead(context, prefixInterval(keyOf(keys.prefix)))) return;

    const count = countUnderPrefix(context, keys.of('failed', ''));
    failedJobs += count;
    if (count > 0) queues.add(name);
    const { jobs = 0, repeats = 0 } = unattendedOf(context, keys) ?? {};
    if (jobs > 0) unattendedQueues.add(name);
    if (repeats > 0) overdueRepeats.add(name);
  });
  unattendedQueues.isMore = overdueRepeats.isMore = queues.isMore;
  return { failedJobs, queues, unattendedQueues, overdueRepeats };
}

async function scheduleProblemsOf(context: PageCallContext): Promise<ScheduleProblems> {
  const failedSchedules = new Tally();
  const schedules = new Tally();
  const withoutProcesses: string[] = [];

  const isCut = await visitKeys(context, SCHEDULES_PREFIX, (key) => {
    const name = scheduleNameOf(key);
    if (name === undefined) return;
    const keys = keysOf(name);
    if (String(key) !== keys.settings || !mayRead(context, prefixInterval(keyOf(keys.prefix)))) return;

    const runs = context.executor.store().get(keyOf(keys.runs));
    const latest = runs && parseRuns(parseRecord(runs.value))?.[0];
    if (latest?.error !== undefined && !isMissed(latest)) failedSchedules.add(name);
    if (isMissed(latest)) schedules.add(name);
    else if (withoutProcesses.length <= PAGE_ROWS && countUnderPrefix(context, keys.processes) === 0) {
      withoutProcesses.push(name);
    }
  });

  // A schedule without processes records nothing, so its pattern must be evaluated, which can take milliseconds.
  const rows = await rowsOf(withoutProcesses.slice(0, PAGE_ROWS), (name) => showSchedule(name, context), 2);
  for (const row of rows) if (row?.missedAt !== undefined) schedules.add(row.name);

  schedules.isMore = isCut || withoutProcesses.length > PAGE_ROWS;
  failedSchedules.isMore = isCut;
  return { schedules, failedSchedules };
}

export async function findProblems(context: PageCallContext): Promise<WorkProblems> {
  // The empty transaction waits until this member has all earlier writes.
  await context.store.txn().commit({ signal: context.signal });
  return { ...(await queueProblemsOf(context)), ...(await scheduleProblemsOf(context)) };
}
