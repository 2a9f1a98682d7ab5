/** Evaluates cron patterns. Schedules and repeats load this module lazily. */

import { messageOf } from '@quorate/common/message-of';
import { invalid } from '@quorate/store/common/errors';
import { TEXT_CHARS_MAX, truncateText } from '@quorate/store/common/records';
import { Cron } from 'croner';

/** Number of years that are searched for a stored pattern's next time. Weekdays and leap years repeat after 28. */
const YEARS_MAX = 29;
/** The last year that a pattern can name. */
const LAST_YEAR = 9999;
/** Maximum length of a stored pattern's year field. Parsing each of its ranges loops over thousands of years. */
const YEAR_CHARS_MAX = 40;
const KNOWN_TIMES_MAX = 10_000;
const INVALID = 'the pattern is invalid, or this runtime does not support its time zone';

/** By default, the library treats a list such as `2,14` as an interval, which skips or repeats with summer time. */
function cronOf(pattern: string, timezone: string): Cron {
  return new Cron(pattern, { timezone, fixedTimeRule: 'no-wildcard' });
}

/** Returns a pattern's first time after a date, or Infinity if it has none. Both are milliseconds since 1970. */
export type NextTime = (dateMs: number) => number;

/** Checks a cron pattern. Throws if the pattern or time zone is invalid, or if the pattern matches no future time. */
export function parseCron(pattern: string, timeZone: string): NextTime {
  // Each call parses the pattern again, because a parsed pattern takes 80 kB.
  const nextTime: NextTime = (dateMs) => cronOf(pattern, timeZone).nextRun(new Date(dateMs))?.getTime() ?? Infinity;
  try {
    if (cronOf(pattern, timeZone).nextRun() !== null) return nextTime;
  } catch (error) {
    throw invalid(`invalid schedule "${pattern}": ${messageOf(error)}`, error);
  }
  throw invalid(`the schedule "${pattern}" does not match any future time`);
}

/**
 * Returns an untrusted pattern's next time after each date, or the reason why it is not evaluated. Takes a few
 * milliseconds at most, whereas parseCron() may take seconds for a short pattern that never matches.
 */
export function storedTimesAfter(
  pattern: string,
  timeZone: string,
  datesMs: readonly number[],
): readonly (number | undefined)[] | string {
  const fields = pattern.trim().split(/\s+/);
  if (pattern.length >= TEXT_CHARS_MAX || (fields[6] ?? '').length > YEAR_CHARS_MAX) {
    return 'the pattern is too long to compute its next run';
  }

  let times: Cron;
  try {
    times = cronOf(pattern, timeZone);
    // The constructor accepts an unknown time zone. match() refuses it, and searches for nothing.
    times.match(new Date(0));
  } catch {
    return INVALID;
  }

  // A single date needs no search, and a nickname such as @daily matches every year.
  const isBounded = times.getOnce() !== null || fields.length < 5;
  try {
    return datesMs.map((dateMs) => {
      const date = new Date(dateMs);
      return (isBounded ? times : withNearYears(fields, timeZone, date))?.nextRun(date)?.getTime();
    });
  } catch (error) {
    return `the library croner failed to compute the next run: ${messageOf(error)}`;
  }
}

/** The last result of timeAfter() for each zone and pattern. Thousands of repeats may share a few patterns. */
const knownTimes = new Map<string, { readonly fromMs: number; readonly nextMs: number }>();

/** Like storedTimesAfter(), for one date. */
export function timeAfter(pattern: string, timeZone: string, dateMs: number): number | undefined | string {
  const name = JSON.stringify([timeZone, pattern]);
  const known = knownTimes.get(name);
  if (known !== undefined && known.fromMs <= dateMs && dateMs < known.nextMs) return known.nextMs;

  const times = storedTimesAfter(pattern, timeZone, [dateMs]);
  if (typeof times === 'string') return times;
  const [nextMs] = times;
  if (knownTimes.size >= KNOWN_TIMES_MAX) knownTimes.clear();
  if (nextMs !== undefined) knownTimes.set(name, { fromMs: dateMs, nextMs });
  return nextMs;
}

/** Like timeAfter(), but throws if the pattern or the time zone is invalid, or if the pattern matches no later time. */
export function firstTimeAfter(pattern: string, timeZone: string, dateMs: number): number {
  const nextMs = timeAfter(pattern, timeZone, dateMs);
  if (typeof nextMs === 'number') return nextMs;
  if (nextMs === undefined) throw invalid(`the schedule "${pattern}" does not match any future time`);
  // The library's own error says what is wrong with a pattern.
  if (nextMs === INVALID) {
    parseCron(pattern, 'UTC');
    throw invalid(`unknown timeZone "${truncateText(timeZone)}": write a name such as Europe/London`);
  }
  throw invalid(`invalid schedule "${truncateText(pattern)}": ${nextMs}`);
}

/** Limits a pattern to the first YEARS_MAX years that it allows after `date`. Returns undefined if it allows none. */
function withNearYears(fields: readonly string[], timeZone: string, date: Date): Cron | undefined {
  const [second, minute, hour, day, month, weekday, allowed = '*'] = fields.length === 5 ? ['0', ...fields] : fields;
  // The time zone may still be in the previous year.
  const years = nearYears(allowed, date.getUTCFullYear() - 1);
  if (years === '') return undefined;
  return cronOf([second, minute, hour, day, month, weekday, years].join(' '), timeZone);
}

/** Returns a year field with the year `first` and the YEARS_MAX later ones, counting only those that are `allowed`. */
function nearYears(allowed: string, first: number): string {
  if (allowed === '*' && first + YEARS_MAX <= LAST_YEAR) return `${first}-${first + YEARS_MAX}`;
  const ends = new Cron(`0 0 0 31 12 * ${allowed}`, { utcOffset: 0 }).nextRuns(
    YEARS_MAX + 1,
    new Date(Date.UTC(first)),
  );
  return ends.map((end) => end.getUTCFullYear()).join(',');
}
