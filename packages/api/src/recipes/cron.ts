/** Evaluates cron patterns. Schedules load this module lazily. */
import { Cron, CronDate, CronPattern } from 'croner';
import { invalid, messageOf } from '../common/errors.js';
import { TEXT_CHARS_MAX } from '../common/records.js';

/** Number of years that are searched for a stored pattern's next time. Weekdays and leap years repeat after 28. */
const YEARS_MAX = 29;
/** Maximum length of a stored pattern's year field. Parsing each of its ranges loops over thousands of years. */
const YEAR_CHARS_MAX = 40;

/** Parses a cron pattern. Throws if the pattern or time zone is invalid, or if the pattern matches no future time. */
export function parseCron(pattern: string, timeZone: string): Cron {
  try {
    const times = new Cron(pattern, { timezone: timeZone });
    // Call nextRun() inside the try block: for an unknown time zone, nextRun() throws but the constructor does not.
    if (times.nextRun() !== null) return times;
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
  const years = pattern.trim().split(/\s+/)[6] ?? '';
  if (pattern.length >= TEXT_CHARS_MAX || years.length > YEAR_CHARS_MAX) {
    return 'the pattern is too long to compute its next run';
  }

  try {
    const times = new Cron(pattern, { timezone: timeZone });
    const isDate = times.getOnce() !== null;
    return datesMs.map((dateMs) => {
      const date = new Date(dateMs);
      return isDate || hasTimeSoon(times, pattern, timeZone, date) ? times.nextRun(date)?.getTime() : undefined;
    });
  } catch {
    return 'the pattern is invalid, or this runtime does not support its time zone';
  }
}

/** Whether the pattern has a time in the first YEARS_MAX years that it allows after `date`. */
function hasTimeSoon({ options }: Cron, pattern: string, timeZone: string, date: Date): boolean {
  const near = new CronPattern(pattern, timeZone);
  let end = Math.max(0, date.getUTCFullYear() - 1);
  for (let left = YEARS_MAX + 1; left > 0 && end < near.year.length; end += 1) if (near.year[end] === 1) left -= 1;
  // Zero the later years instead of truncating the array, because croner allows every year beyond its end.
  near.year.fill(0, end);
  near.starYear = false;
  return new CronDate(date, timeZone).increment(near, options, false) !== null;
}
