/** Puts a cron pattern into words. */
import cronstrue from 'cronstrue';

/**
 * Matches what cronstrue would describe wrongly: a date in place of a pattern, and croner's `+`, which joins both day
 * fields by "and".
 */
const UNSUPPORTED_BY_CRONSTRUE = /[:+]/;

/** Describes a cron pattern in English. Returns the pattern itself if that is not possible. */
export function describeCron(pattern: string): string {
  if (UNSUPPORTED_BY_CRONSTRUE.test(pattern)) return pattern;
  try {
    // croner reads `?` as `*`. cronstrue would take it for a sign that the sixth field is the year.
    return cronstrue.toString(pattern.replaceAll('?', '*'), { use24HourTimeFormat: true });
  } catch {
    return pattern;
  }
}
