/** Evaluates cron patterns. Schedules load this module lazily. */
import { Cron } from 'croner';
import { invalid } from '../common/errors.js';

/** Parses a cron pattern. Throws if the pattern or time zone is invalid, or if the pattern matches no future time. */
export function timesOf(pattern: string, timeZone: string): Cron {
  try {
    const times = new Cron(pattern, { timezone: timeZone });
    // Call nextRun() inside the try block: for an unknown time zone, nextRun() throws but the constructor does not.
    if (times.nextRun() !== null) return times;
  } catch (error) {
    throw invalid(`the schedule "${pattern}": ${error instanceof Error ? error.message : String(error)}`, error);
  }
  throw invalid(`the schedule "${pattern}" has no time that is still to come`);
}
