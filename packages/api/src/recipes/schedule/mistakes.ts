/** Warns of schedules that are valid, but probably do not run as their author expects. */
import { onAbort } from '../../common/signals.js';
import { warnOfMistake } from '../../common/warnings.js';
import type { BasicStore } from '../../store/basic-store.js';

const MISTAKES = {
  name:
    'is already running in this process, and each run calls only one of its functions. ' +
    "If the functions differ, give each its own name, or abort the earlier call's signal first",
  year:
    'has "?" as its hour or month: a six-field pattern starts with seconds and, unlike in AWS, has no year field. ' +
    'Drop the year, and write weekdays as names, such as MON',
  zone:
    "has an empty timeZone, so it uses each machine's local time zone, and status() cannot show its next run. " +
    'Specify a time zone, or omit the option to use UTC',
} as const;

type Mistake = keyof typeof MISTAKES;

/** For each store, the mistakes that it has warned of. */
const warnings = new WeakMap<BasicStore, Set<Mistake>>();

/** Warns once for each store and kind of mistake. The schedule counts as running until `stopping` is aborted. */
export function checkSchedule(
  store: BasicStore,
  { name, pattern, timeZone }: Readonly<Record<'name' | 'pattern' | 'timeZone', string>>,
  stopping: AbortSignal,
): void {
  if (stopping.aborted) return;
  const names = store.scheduleNames;
  const warned = warnings.get(store) ?? new Set<Mistake>();
  warnings.set(store, warned);

  const warnOf = (mistake: Mistake): void => {
    if (warned.has(mistake)) return;
    warned.add(mistake);
    warnOfMistake('QUORATE_SCHEDULE', `the schedule ${JSON.stringify(name)} ${MISTAKES[mistake]}`);
  };

  if (names.has(name)) warnOf('name');
  if (endsWithYear(pattern)) warnOf('year');
  if (timeZone === '') warnOf('zone');

  names.add(name);
  onAbort(stopping, () => names.delete(name));
}

/** Amazon requires `?` in one of its two day fields, which are the third and the fifth of six. */
function endsWithYear(pattern: string): boolean {
  const fields = pattern.trim().split(/\s+/);
  return fields.length === 6 && (fields[2] === '?' || fields[4] === '?');
}
