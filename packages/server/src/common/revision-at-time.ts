/** Finds the revision that was current at a wall-clock time, for the HTTP API and the web page. */

import type { MemberStatus } from '@quorate/member';
import { CLOCK_AHEAD_MS_MAX } from '@quorate/replica';
import type { ReadonlyRevisionDates } from '@quorate/state-machine/write/revision-dates';

export { CLOCK_AHEAD_MS_MAX };

export type RevisionLookup =
  | { readonly revision: number }
  | {
      readonly error: 'no-dates' | 'compacted' | 'wrong-clock' | 'forced';
      readonly message: string;
      readonly earliestMs?: number;
    };

/** Returns the revision that was current when the second of `dateMs` began, or the reason why it is not known. */
export function revisionAtTime(
  { dates, revision: latest }: { readonly dates?: ReadonlyRevisionDates | undefined; readonly revision: number },
  dateMs: number,
  forces: MemberStatus['forces'] = [],
): RevisionLookup {
  const earliestMs = dates?.earliestMs;
  if (dates === undefined || earliestMs === undefined) {
    const message = 'no dates of revisions have been recorded yet';
    return { error: 'no-dates', message };
  }

  const revision = dates.revisionAt(dateMs, latest);
  // Revision timestamps never decrease, so a clock that was ahead also affects the changes made after its correction.
  const nextMs = revision === undefined ? earliestMs : revision < latest ? dates.dateOf(revision + 1) : undefined;
  if (nextMs !== undefined && nextMs > Date.now() + CLOCK_AHEAD_MS_MAX) {
    const message =
      `some changes have a timestamp in the future (${new Date(nextMs).toISOString()}), ` +
      "so a member's clock is or was wrong";
    return { error: 'wrong-clock', message };
  }

  // If the next change's timestamp is suspect, the change may be older than it says, and so precede `dateMs`.
  const doubt = revision === undefined || nextMs === undefined ? undefined : dates.doubtOf(nextMs);
  if (doubt !== undefined) {
    const [from, until] = [doubt.from, doubt.until].map((second) => new Date(1000 * second).toISOString());
    const message =
      "cannot determine the revision for that time, because a member's clock is or was wrong: " +
      `it showed ${from} when changes were already dated ${until}`;
    return { error: 'wrong-clock', message };
  }

  const force = forces.find((one) => dateMs - (dateMs % 1000) < one.timeMs && (revision ?? -1) >= one.revision);
  if (force !== undefined) {
    const date = new Date(force.timeMs).toISOString();
    const message = `the history has revision ${revision} for that time, but may lack writes from before ${date}, when a new cluster was forced`;
    return { error: 'forced', message };
  }

  if (revision !== undefined) return { revision };
  const message = `the history does not reach back to that time; it begins at ${new Date(earliestMs).toISOString()}`;
  return { error: 'compacted', message, earliestMs };
}
