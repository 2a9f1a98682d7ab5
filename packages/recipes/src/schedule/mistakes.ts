/** Refuses schedules that would not run as they read. */

import { onAbort } from '@quorate/runtime/on-abort';
import type { BasicStore } from '@quorate/store/basic-store';
import { invalid } from '@quorate/store/common/errors';
import { mistakeInTimes } from '../cron/cron-mistakes.js';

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
