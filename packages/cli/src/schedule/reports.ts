/** `quorate schedule list` and `show`. All stored text goes through table(), which escapes control characters. */
import type { ClientStore, EndedRun, ScheduleProcess, ScheduleStatus } from '@quorate/client';
import { printable } from '@quorate/server/common';
import { CliFailure, type CliIo, EXIT, print, table } from '../common/io.js';
import { formatDuration, formatUtcTime } from '../common/times.js';
import type { ClientFlags } from '../connection/client-command.js';
import { withStore } from '../connection/store.js';

/** Number of schedules that are read at a time. */
const CONCURRENT_READS_MAX = 32;
const HEAD = ['SCHEDULE', 'STATE', 'PATTERN', 'ZONE', 'LAST RUN', 'RESULT', 'NEXT RUN', 'PROCESSES'];
const RUNS_HEAD = ['PLANNED', 'STARTED', 'BY', 'ATTEMPT', 'PROCESS', 'DURATION', 'RESULT'];
const PROCESSES_HEAD = ['PROCESS', 'SINCE', 'PATTERN', 'ZONE', 'ATTEMPTS', 'TTL'];

export async function list(io: CliIo, prefix: string, options: ClientFlags): Promise<void> {
  await withStore(io, options, async (store) => {
    const names = await store.schedules({ prefix });
    const all: ScheduleStatus[] = [];
    for (let from = 0; from < names.length; from += CONCURRENT_READS_MAX) {
      const page = names.slice(from, from + CONCURRENT_READS_MAX).map((name) => store.scheduled(name).status());
      all.push(...(await Promise.all(page)).filter((status) => status !== undefined));
    }
    print(io, options, all, all.length === 0 ? 'no schedules\n' : table([HEAD, ...all.map(summaryRow)]));
  });
}

export async function show(io: CliIo, name: string, options: ClientFlags): Promise<void> {
  const status = await withStore(io, options, (store) => requireSchedule(store, name));

  const { triggeredAt, running, interrupted } = status;
  const runs = [
    ...(triggeredAt === undefined ? [] : [runRow({ plannedAt: triggeredAt, triggered: true }, 'waiting')]),
    ...(running === undefined ? [] : [runRow(running, 'running')]),
    ...(interrupted === undefined ? [] : [runRow(interrupted, 'interrupted')]),
    ...status.runs.map((run) => runRow(run, run.error === undefined ? 'done' : `${resultOf(run)}: ${run.error}`)),
  ];

  const tables = [
    [HEAD, summaryRow(status)],
    [RUNS_HEAD, ...runs],
    [PROCESSES_HEAD, ...status.processes.map(processRow)],
  ].filter((rows) => rows.length > 1);
  print(io, options, status, tables.map(table).join('\n'));
  if (status.problem !== undefined) io.err(`${printable(status.problem)}\n`);
}

export async function requireSchedule(store: ClientStore, name: string): Promise<ScheduleStatus> {
  const status = await store.scheduled(name).status();
  if (status === undefined) throw new CliFailure(EXIT.notFound, `schedule ${printable(name)} does not exist`);
  return status;
}

function stateOf({ running, interrupted, paused, pattern, processes, problem }: ScheduleStatus): string {
  if (problem !== undefined) return 'bad record';
  if (running !== undefined) return 'running';
  if (interrupted !== undefined) return 'interrupted';
  if (paused) return 'paused';
  if (pattern === undefined) return 'unknown';
  return processes.length === 0 ? 'no processes' : 'active';
}

function resultOf({ attempt, error }: EndedRun): string {
  if (attempt === 0) return 'missed';
  return error === undefined ? 'done' : 'failed';
}

function summaryRow(status: ScheduleStatus): readonly string[] {
  const { name, pattern = '-', timeZone = '-', nextAt, runs, processes } = status;
  const [last] = runs;
  const result = last === undefined ? '-' : resultOf(last);
  const times = [formatUtcTime(result === 'missed' ? last?.plannedAt : last?.startedAt), result, formatUtcTime(nextAt)];
  return [name, stateOf(status), pattern, timeZone, ...times, String(processes.length)];
}

function runRow(run: Partial<EndedRun>, result: string): readonly string[] {
  const { plannedAt, startedAt, triggered, attempt = '-', process = '-', durationMs } = run;
  const by = triggered === true ? 'trigger' : 'pattern';
  return [
    formatUtcTime(plannedAt),
    formatUtcTime(attempt === 0 ? undefined : startedAt),
    by,
    String(attempt),
    process,
    formatElapsed(durationMs),
    result,
  ];
}

function formatElapsed(durationMs: number | undefined): string {
  if (durationMs === undefined) return '-';
  return durationMs < 1_000 ? `${durationMs}ms` : `${(durationMs / 1_000).toFixed(1)}s`;
}

function processRow({ process, startedAt, pattern, timeZone, attempts, ttlMs }: ScheduleProcess): readonly string[] {
  return [process, formatUtcTime(startedAt), pattern, timeZone, String(attempts), formatDuration(ttlMs)];
}
