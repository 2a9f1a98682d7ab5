/**
 * `quorate queue list`, `show`, `jobs`, `get`, `repeats` and `get-repeat`. All stored text goes through table(), which
 * escapes control characters.
 */

import {
  type ClientStore,
  type JobState,
  type QueueCounts,
  type QueuedJob,
  type QueueWorker,
  type Repeat,
  StoreError,
} from '@quorate/client';
import { pluralize } from '@quorate/common/plural';
import { isAgeSampled } from '@quorate/queue/internal';
import { printable } from '@quorate/server/common';
import { CliFailure, type CliIo, EXIT, print, table, whileOutputIsOpen } from '../common/io.js';
import { formatDuration, formatUtcTime } from '../common/times.js';
import type { ClientFlags } from '../connection/client-command.js';
import { withStore } from '../connection/store.js';

export interface JobsFlags extends ClientFlags {
  readonly state?: JobState;
  readonly group?: string;
  readonly limit: number;
}

/** Number of characters of a value, a result or an error that a row of a table shows. */
const CELL_CHARS = 60;
/** Number of queues that are counted at a time. */
const CONCURRENT_COUNTS_MAX = 32;
const COUNTS_HEAD = ['QUEUE', 'STATE', 'RUNNING', 'WAITING', 'DELAYED', 'FAILED', 'WORKERS', 'DONE', 'READY', 'WAITED'];

type Row = readonly (string | undefined)[];
type Summary = QueueCounts & { readonly name: string };

export async function list(io: CliIo, prefix: string, options: ClientFlags): Promise<void> {
  await withStore(io, options, async (store) => {
    const names = await store.queues({ prefix });
    const summaries: Summary[] = [];
    for (let from = 0; from < names.length; from += CONCURRENT_COUNTS_MAX) {
      const page = names.slice(from, from + CONCURRENT_COUNTS_MAX);
      summaries.push(
        ...(await Promise.all(page.map(async (name) => ({ name, ...(await store.queue(name).counts()) })))),
      );
    }
    print(io, options, summaries, names.length === 0 ? 'no queues\n' : countsTable(summaries));
  });
}

export async function show(io: CliIo, name: string, options: ClientFlags): Promise<void> {
  await withStore(io, options, async (store) => {
    await requireQueue(store, name);
    const summary = { name, ...(await store.queue(name).counts()) };
    const workers = await store.queue(name).workers();
    const head = ['WORKER', 'SINCE', 'PARALLEL', 'ATTEMPTS', 'RETRY AFTER', 'KEEPS FAILED', 'TTL'];
    const more =
      workers.length === 0
        ? ''
        : `\n${tableWithOptionalColumns(head, ['RATE LIMIT', 'KEEPS DONE'], workers.map(workerRow))}`;
    print(io, options, { ...summary, workers }, countsTable([summary]) + more);
  });
}

export async function jobs(io: CliIo, name: string, options: JobsFlags): Promise<void> {
  const { state, group, limit, json } = options;
  const filter = { ...(state && { state }), ...(group !== undefined && { group }) };
  await withStore(io, options, async (store) => {
    await requireQueue(store, name);

    const head = ['ID', 'STATE', 'ADDED', 'PRIORITY', 'FAILURES', 'VALUE', 'ERROR'];
    const rows: Row[] = [];
    let count = 0;
    for await (const job of whileOutputIsOpen(io, store.queue(name).jobs(filter))) {
      if (count === limit && limit > 0) {
        io.err(`showing the first ${pluralize(limit, 'job')}; use --limit 0 to show all\n`);
        break;
      }
      count += 1;
      if (json === true) io.out(`${JSON.stringify(withPrintableJson(job))}\n`);
      else rows.push(jobRow(withPrintableJson(job)));
    }

    if (json !== true) io.out(count === 0 ? 'no jobs\n' : tableWithOptionalColumns(head, ['GROUP', 'RESULT'], rows));
  });
}

export async function get(io: CliIo, name: string, id: string, options: ClientFlags): Promise<void> {
  const [found, parts] = await withStore(io, options, async (store) => {
    const queued = await store.queue(name).get(id);
    return [queued, queued?.parts === undefined ? [] : await store.queue(name).parts(id)] as const;
  });
  const job = found && withPrintableJson(found);
  if (job === undefined) {
    throw new CliFailure(EXIT.notFound, `queue ${printable(name)} has no job with ID ${printable(id)}`);
  }

  const pending = parts.filter(({ state }) => state === 'pending').length;
  const fields = {
    id: job.id,
    state: job.waitsForParts ? 'awaits parts' : job.state,
    priority: job.priority,
    group: job.group,
    failures: job.attempts === undefined ? job.failures : `${job.failures} of ${job.attempts}`,
    added: job.addedAt && formatUtcTime(job.addedAt),
    planned: job.plannedAt && formatUtcTime(job.plannedAt),
    'part of': job.parent && `${job.parent.id} in ${job.parent.queue}`,
    'waits for': pending === 0 ? undefined : `${pending} of ${pluralize(parts.length, 'part')}`,
    due: job.dueAt && formatUtcTime(job.dueAt),
    worker: job.process,
    failed: job.failedAt && formatUtcTime(job.failedAt),
    done: job.doneAt && formatUtcTime(job.doneAt),
    error: job.error,
    value: JSON.stringify(job.value),
    result: JSON.stringify(job.result),
  };

  const rows = Object.entries(fields).flatMap(([field, value]) =>
    value === undefined ? [] : [[field, String(value)]],
  );
  const stackRows = job.stack?.split('\n').map((line, at) => [at === 0 ? 'stack' : '', line]) ?? [];
  const partStates = parts.map(withPrintableJson);
  const partRows = partStates.map((part) => [
    part.id,
    part.queue,
    part.state,
    ...cellsOf(JSON.stringify(part.result), part.error),
  ]);
  const partTable =
    parts.length === 0
      ? ''
      : `\n${tableWithOptionalColumns(['PART', 'QUEUE', 'STATE'], ['RESULT', 'ERROR'], partRows)}`;
  print(io, options, parts.length === 0 ? job : { ...job, partStates }, table([...rows, ...stackRows]) + partTable);
}

export async function repeats(io: CliIo, name: string, options: ClientFlags): Promise<void> {
  const found = await withStore(io, options, async (store) => {
    await requireQueue(store, name);
    return (await store.queue(name).repeats()).map(withPrintableJson);
  });
  print(io, options, found, found.length === 0 ? 'no repeats\n' : tableOfRepeats(found));
}

export async function getRepeat(io: CliIo, name: string, id: string, options: ClientFlags): Promise<void> {
  const found = await withStore(io, options, (store) => store.queue(name).getRepeat(id));
  if (found === undefined) throw noRepeat(name, id);
  const repeat = withPrintableJson(found);
  print(io, options, repeat, tableOfRepeats([repeat]));
}

export function noRepeat(name: string, id: string): CliFailure {
  return new CliFailure(EXIT.notFound, printable(`queue ${name} has no repeat with ID ${id}`));
}

function tableOfRepeats(found: readonly Repeat<unknown>[]): string {
  const rows = found.map(({ id, pattern, timeZone, nextAt, lastAt, paused, value }) => [
    id,
    pattern,
    timeZone,
    paused ? 'paused' : formatUtcTime(nextAt),
    formatUtcTime(lastAt),
    ...cellsOf(JSON.stringify(value)),
  ]);
  const head = ['ID', 'PATTERN', 'TIME ZONE', 'NEXT', 'LAST', 'VALUE'];
  return tableWithOptionalColumns(head, [], rows);
}

/** Fails for a name that nothing uses, which is most likely misspelt. The costly counts come last. */
export async function requireQueue(store: ClientStore, name: string): Promise<void> {
  const queue = store.queue(name);
  if ((await queueMayExist(store, name)) || Object.values(await queue.counts()).some(Boolean)) return;
  throw new CliFailure(EXIT.notFound, `queue ${printable(name)} does not exist`);
}

async function queueMayExist(store: ClientStore, name: string): Promise<boolean> {
  try {
    return (await store.queues({ prefix: `${name}/` })).includes(name);
  } catch (error) {
    if (error instanceof StoreError && error.kind === 'denied') return true;
    throw error;
  }
}

/**
 * Replaces values that JSON.parse() accepted but that are nested too deeply for JSON.stringify(), so that one such job
 * cannot abort a listing.
 */
function withPrintableJson<Job extends { readonly value?: unknown; readonly result?: unknown }>(job: Job): Job {
  const [value, result] = [job.value, job.result].map((one) => {
    try {
      JSON.stringify([[[one]]]);
      return one;
    } catch {
      return '(a value that is nested too deeply to be shown)';
    }
  });
  return { ...job, value, result };
}

/**
 * An `optional` column appears only if a row has a value for it. These columns come last, so that the others keep their
 * positions for scripts.
 */
function tableWithOptionalColumns(head: readonly string[], optional: readonly string[], rows: readonly Row[]): string {
  const titles = [...head, ...optional];
  const columns = [...titles.keys()].filter((at) => at < head.length || rows.some((row) => row[at] !== undefined));
  return table([titles, ...rows].map((row) => columns.map((at) => row[at] ?? '-')));
}

function countsTable(summaries: readonly Summary[]): string {
  return tableWithOptionalColumns(COUNTS_HEAD, [], summaries.map(countsRow));
}

function countsRow(summary: Summary): Row {
  const { name, paused, running, waiting, delayed, failed, workers, done, ready, oldestReadyMs } = summary;
  const state = paused ? 'paused' : workers === 0 && running === 0 ? 'no workers' : 'active';
  const numbers = [running, waiting, delayed, failed, workers, done, ready].map((count) => count?.toString());
  const atLeast = isAgeSampled(summary) ? '>=' : '';
  return [name, state, ...numbers, oldestReadyMs === undefined ? undefined : atLeast + formatAge(oldestReadyMs)];
}

/** Formats an age in whole hours from 2 h, whole minutes from 2 min, and otherwise seconds. */
function formatAge(ageMs: number): string {
  const unitMs = [3_600_000, 60_000].find((ms) => ageMs >= 2 * ms) ?? 1_000;
  return ageMs < 1_000 ? '0s' : formatDuration(ageMs - (ageMs % unitMs));
}

function workerRow(worker: QueueWorker): Row {
  const { process, startedAt, parallel, attempts, retryAfterMs, retryAfterMaxMs, keepFailedMs, ttlMs } = worker;
  const pauses = [...new Set([retryAfterMs, retryAfterMaxMs])].map(formatDuration).join(' to ');
  const kept = keepFailedMs === undefined ? 'for ever' : formatDuration(keepFailedMs);
  const { rateLimit, keepDoneMs } = worker;
  const optional = [
    rateLimit && `${rateLimit.count} per ${formatDuration(rateLimit.perMs)}`,
    keepDoneMs === undefined ? undefined : formatDuration(keepDoneMs),
  ];

  return [
    process,
    formatUtcTime(startedAt),
    String(parallel),
    String(attempts),
    pauses,
    kept,
    formatDuration(ttlMs),
    ...optional,
  ];
}

function jobRow(job: QueuedJob<unknown>): Row {
  const { id, state, waitsForParts, addedAt, priority, failures, value, error = '', group, result } = job;
  const texts = cellsOf(JSON.stringify(value), error, group, JSON.stringify(result));
  return [
    id,
    waitsForParts ? 'awaits parts' : state,
    formatUtcTime(addedAt),
    String(priority),
    String(failures),
    ...texts,
  ];
}

function cellsOf(...texts: Row): Row {
  return texts.map((text) =>
    text !== undefined && text.length > CELL_CHARS ? `${text.slice(0, CELL_CHARS - 3)}...` : text,
  );
}
