/** Refuses schedules that the cron library accepts, but that would not run as they read. */
import { invalid } from '../../common/errors.js';
import { onAbort } from '../../common/signals.js';
import type { BasicStore } from '../../store/basic-store.js';

/** Abbreviations that Node.js accepts, although each stands for several zones. Its `BST` is Bangladesh's. */
const AMBIGUOUS_ZONE = /^(?:ACT|ART|AST|BST|CST|ECT|IST|NST|SST)$/i;

interface GivenSchedule {
  readonly name: string;
  readonly pattern: string;
  readonly timeZone: string;
  readonly work: unknown;
}

export function refuseMistakes(store: BasicStore, { name, ...rest }: GivenSchedule): void {
  const mistake = mistakeOf(store.runningSchedules.get(name) ?? [], rest);
  if (mistake !== undefined) throw invalid(`the schedule ${JSON.stringify(name)} ${mistake}`);
}

/** Counts the schedule as running until `stopping` is aborted. */
export function noteRunning(
  { runningSchedules }: BasicStore,
  { name, work }: GivenSchedule,
  stopping: AbortSignal,
): void {
  runningSchedules.set(name, [...(runningSchedules.get(name) ?? []), work]);
  onAbort(stopping, () => {
    // All functions of a name are the same one.
    const left = runningSchedules.get(name)?.slice(1) ?? [];
    if (left.length > 0) runningSchedules.set(name, left);
    else runningSchedules.delete(name);
  });
}

function mistakeOf(
  running: readonly unknown[],
  { pattern, timeZone, work }: Omit<GivenSchedule, 'name'>,
): string | undefined {
  if (running.some((other) => other !== work)) {
    return (
      'is already running in this process with another function, and each run would call only one of them: ' +
      "give each function its own name, or abort the earlier call's signal first"
    );
  }
  return mistakeInTimes(pattern, timeZone);
}

/** Returns the rest of a sentence about a schedule or a repeat, if its pattern or its zone is a known mistake. */
export function mistakeInTimes(pattern: string, timeZone: string): string | undefined {
  if (endsWithYear(pattern)) {
    return (
      'has "?" as its hour or month, but a pattern of six fields begins with the second and, unlike in AWS, has no year: ' +
      'drop the year, and write weekdays as names, such as MON'
    );
  }
  if (timeZone === '' || AMBIGUOUS_ZONE.test(timeZone)) {
    return `has the ambiguous timeZone "${timeZone}": write a name such as Europe/London, or omit the option for UTC`;
  }
  return undefined;
}

/** Amazon requires `?` in one of its two day fields, which are the third and the fifth of six. */
function endsWithYear(pattern: string): boolean {
  const fields = pattern.trim().split(/\s+/);
  return fields.length === 6 && (fields[2] === '?' || fields[4] === '?');
}
