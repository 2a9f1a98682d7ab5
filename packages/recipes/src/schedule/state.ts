/**
 * The keys of a schedule, below `quorate/schedules/<name>/`, and their values.
 *
 *     last           a time in ISO format; every run that was due until then is done or skipped
 *     run/<lease>    the lock of a run, in the layout of wait-queue.ts; the value names the process
 *
 *     .schedule/begun               the run that has begun and not ended (BegunRun); outlives its process
 *     .schedule/runs                the last runs that have ended, newest first; written together with `last`,
 *                                   except for a miss
 *     .schedule/trigger             the time at which somebody asked for a run
 *     .schedule/requests/<id>       a recent request of the web page for a run; expires
 *     .schedule/paused              planned runs are skipped
 *     .schedule/resumed             the time at which the last pause ended
 *     .schedule/settings            the settings of the process that joined last, and `since` when the pattern
 *                                   has been the same
 *     .schedule/processes/<lease>   the settings of a process that takes part; ends with the process
 */
import type { CallOptions } from '@quorate/store/arguments/call-options';
import { decodeUtf8 } from '@quorate/store/arguments/values';
import type { Condition, KeyValue } from '@quorate/store/backend/backend';
import { op, when } from '@quorate/store/backend/operations';
import type { BasicStore } from '@quorate/store/basic-store';
import {
  decodeStrictUtf8,
  type FieldTypes,
  fieldsOf,
  isNumber,
  parseRecord,
  RECORD_BYTES_MAX,
} from '@quorate/store/common/records';
import { queueOf } from '../locks/wait-queue.js';

/** Key prefix, so that a schedule does not collide with a lock of the same name. */
export const SCHEDULES_PREFIX = 'quorate/schedules/';

/** A run that has begun. Times are milliseconds since 1970, by the clock of the process that wrote them. */
export interface StartedRun {
  readonly plannedAt: number;
  /** Start of the latest attempt. */
  readonly startedAt: number;
  /** Host name and process id. */
  readonly process: string;
  /** 1, or more if the run was repeated after an interruption. 0 for a run that was missed. */
  readonly attempt: number;
  /** Whether trigger() asked for the run. */
  readonly triggered: boolean;
}

/**
 * A run that has ended. A missed run has `attempt` 0, an error, and the name and start of the process that found it.
 */
export interface EndedRun extends StartedRun {
  /** Duration of the last attempt; absent if its process died. */
  readonly durationMs?: number;
  /** Message of the error, if the run failed. */
  readonly error?: string;
}

export interface BegunRun extends StartedRun {
  /** The key with which the attempt holds the lock. */
  readonly key: string;
  /**
   * Number of attempts that count towards the limit, including this one. An attempt whose process was told to stop does
   * not count.
   */
  readonly counted: number;
  /** Version of the key `last` when the attempt began. */
  readonly lastVersion: number;
}

/** A running call of schedule(), with its settings. */
export interface ScheduleProcess {
  /** Host name and process id. */
  readonly process: string;
  /** Time at which schedule() was called, in milliseconds since 1970. */
  readonly startedAt: number;
  readonly pattern: string;
  readonly timeZone: string;
  readonly ttlMs: number;
  readonly attempts: number;
}

export type ScheduleKeys = ReturnType<typeof keysOf>;

export function keysOf(
  name: string,
): Readonly<
  Record<
    'prefix' | 'last' | 'lock' | 'own' | 'begun' | 'runs' | 'trigger' | 'paused' | 'resumed' | 'settings' | 'processes',
    string
  >
> {
  const prefix = `${SCHEDULES_PREFIX}${name}/`;
  const own = `${prefix}.schedule/`;
  return {
    prefix,
    last: `${prefix}last`,
    lock: `${prefix}run`,
    own,
    begun: `${own}begun`,
    runs: `${own}runs`,
    trigger: `${own}trigger`,
    paused: `${own}paused`,
    resumed: `${own}resumed`,
    settings: `${own}settings`,
    processes: `${own}processes/`,
  };
}

/** Returns the schedule's name if the key is its `last` or `settings` key. */
export function scheduleNameOf(key: Uint8Array): string | undefined {
  return /^([^]+)\/(?:last|\.schedule\/settings)$/.exec(
    decodeStrictUtf8(key)?.slice(SCHEDULES_PREFIX.length) ?? '',
  )?.[1];
}

/** Number of ended runs that are kept. */
export const RUNS_MAX = 10;
/** Maximum number of process records to read. */
const PROCESSES_MAX = 1_000;

const STARTED_RUN_FIELDS: FieldTypes<StartedRun> = {
  plannedAt: 'number',
  startedAt: 'number',
  process: 'string',
  attempt: 'number',
  triggered: 'boolean',
};
const ENDED_RUN_FIELDS: FieldTypes<EndedRun> = { ...STARTED_RUN_FIELDS, durationMs: 'number', error: 'string' };
const BEGUN_RUN_FIELDS: FieldTypes<Omit<BegunRun, 'key'>> = {
  ...STARTED_RUN_FIELDS,
  counted: 'number',
  lastVersion: 'number',
};
const REQUIRED_RUN_FIELDS = ['plannedAt', 'startedAt', 'attempt', 'process'] as const;
const PROCESS_FIELDS: FieldTypes<ScheduleProcess> = {
  process: 'string',
  startedAt: 'number',
  pattern: 'string',
  timeZone: 'string',
  ttlMs: 'number',
  attempts: 'number',
};

/** A schedule at one revision. An unparsable value counts as absent. */
export interface ScheduleState {
  /** Transaction conditions that hold only if no key of the schedule has been written since this read. */
  readonly unchanged: readonly Condition[];
  readonly last: KeyValue | undefined;
  /** The time stored in the key `last`, up to which all runs are done or skipped. NaN if there is none. */
  readonly lastMs: number;
  /** Whether `lastMs` is the end of a run. A `last` written without `runs` holds the planned time. */
  readonly isLastMsEndTime: boolean;
  /** The key that holds the lock. */
  readonly holder: KeyValue | undefined;
  readonly begun: BegunRun | undefined;
  /** Whether the lock's holder is executing the unfinished run, `begun`. */
  readonly isRunInProgress: boolean;
  readonly runs: readonly EndedRun[];
  readonly triggeredAt: number | undefined;
  readonly paused: boolean;
  readonly resumedAt: number | undefined;
  readonly settings: ScheduleProcess | undefined;
  /**
   * Time since which the schedule has had the pattern of `settings`. Settings without `since` give the start of
   * their process.
   */
  readonly sinceMs: number | undefined;
  /** Oldest first. Empty unless `withProcesses` was asked for. */
  readonly processes: readonly ScheduleProcess[];
  /** The keys whose values could not be parsed. */
  readonly badKeys: readonly Uint8Array[];
}

/** Reads only the keys that a schedule writes, so that other keys below its name cost nothing. */
export async function readScheduleState(
  store: BasicStore,
  keys: ScheduleKeys,
  call: CallOptions,
  withProcesses: boolean = false,
): Promise<ScheduleState> {
  const lockRange = { from: `${keys.lock}/0`, to: `${keys.lock}/g` };
  const singles = [keys.last, keys.begun, keys.runs, keys.trigger, keys.resumed, keys.settings].map((key) =>
    op.get(key),
  );
  const listed = withProcesses ? [op.range({ prefix: keys.processes, limit: PROCESSES_MAX })] : [];

  const { results, revision } = await store
    .txn()
    .do(op.range(lockRange), op.range({ key: keys.paused, keysOnly: true }), ...singles, ...listed)
    .commit(call);
  const found = results.map((result) => (result.kind === 'range' ? result.keyValues : []));
  const [paused, last, begunKey, runsKey, trigger, resumed, settingsKey] = found.slice(1).map(([first]) => first);

  const badKeys: Uint8Array[] = [];
  const read = <Value>(at: KeyValue | undefined, parse: (record: unknown) => Value | undefined): Value | undefined => {
    // A run's record contains the lock key, and JSON escaping can turn one character into six.
    const value = at && parse(parseRecord(at.value, RECORD_BYTES_MAX + 6 * keys.lock.length));
    if (at !== undefined && value === undefined) badKeys.push(at.key);
    return value;
  };

  const [holder] = queueOf(keys.lock, found[0] ?? []);
  const lastMs = last === undefined ? Number.NaN : Date.parse(decodeUtf8(last.value));
  const begun = read(begunKey, parseBegunRun);
  const settings = read(settingsKey, parseSettings);

  return {
    unchanged: [{ key: keys.last }, lockRange, { prefix: keys.own }].map((range) =>
      when.modRevision(range, '<', revision + 1),
    ),
    last,
    lastMs,
    isLastMsEndTime: last?.modRevision === runsKey?.modRevision,
    holder,
    begun: begun && !hasEnded(begun, last?.version ?? 0, lastMs) ? begun : undefined,
    isRunInProgress: holder !== undefined && decodeUtf8(holder.key) === begun?.key,
    runs: read(runsKey, parseRuns) ?? [],
    triggeredAt: read(trigger, timeOf),
    paused: paused !== undefined,
    resumedAt: read(resumed, timeOf),
    settings,
    sinceMs: settings?.since ?? settings?.startedAt,
    processes: (found[2 + singles.length] ?? [])
      .toSorted((one, other) => one.createRevision - other.createRevision)
      .flatMap((process) => read(process, parseProcess) ?? []),
    badKeys,
  };
}

/**
 * Whether the key `last` records the run's end although `begun` remains, as it may in a store with older data. After
 * two writes to `last`, the first value is unknown, and counts as that end.
 */
function hasEnded(begun: BegunRun, lastVersion: number, lastMs: number): boolean {
  const writes = lastVersion - begun.lastVersion;
  return !begun.triggered && (writes > 1 || (writes === 1 && lastMs === begun.plannedAt));
}

/** A missed run is stored as attempt 0. */
export function isMissed(run: Partial<StartedRun> | undefined): boolean {
  return run?.attempt === 0;
}

/** Returns the time until which every planned run has begun, was skipped on purpose, or is recorded as missed. */
export function handledUntilMs({ lastMs, begun, resumedAt, runs: [newest] }: ScheduleState): number {
  const foundAt = isMissed(newest) ? newest?.startedAt : undefined;
  return Math.max(lastMs || 0, begun?.plannedAt ?? 0, resumedAt ?? 0, foundAt ?? 0);
}

function timeOf(record: unknown): number | undefined {
  return isNumber(record) ? record : undefined;
}

function parseSettings(record: unknown): (ScheduleProcess & { readonly since: number | undefined }) | undefined {
  const process = parseProcess(record);
  return process && { ...process, since: timeOf((record as { readonly since?: unknown }).since) };
}

export function parseRuns(record: unknown): readonly EndedRun[] | undefined {
  if (!Array.isArray(record)) return undefined;
  return record
    .slice(0, RUNS_MAX)
    .flatMap((run: unknown) => fieldsOf(run, ENDED_RUN_FIELDS, REQUIRED_RUN_FIELDS) ?? []);
}

function parseBegunRun(record: unknown): BegunRun | undefined {
  const begun = fieldsOf(record, BEGUN_RUN_FIELDS, [...REQUIRED_RUN_FIELDS, 'counted', 'lastVersion']);
  const key = (record as Partial<BegunRun> | null | undefined)?.key;
  return begun && { ...begun, key: typeof key === 'string' ? key : '' };
}

function parseProcess(record: unknown): ScheduleProcess | undefined {
  return fieldsOf(record, PROCESS_FIELDS, ['process', 'pattern', 'timeZone']);
}

/** Leaves out the fields that only the schedule itself needs. */
export function toStartedRun({ plannedAt, startedAt, process, attempt, triggered }: StartedRun): StartedRun {
  return { plannedAt, startedAt, process, attempt, triggered };
}
