/** Metrics of the consistency checks, which compare the members' state hashes. */
import type { CheckStatus } from '@quorate/member';
import type { MemberReading } from './member.js';
import type { MetricRow, Sample } from './scraped.js';

/**
 * Reads a value from the latest check. A single-member cluster exports none, because its last check would age and keep
 * an alert firing.
 */
function fromLatestCheck(read: (check: CheckStatus) => number): (reading: MemberReading) => number | readonly Sample[] {
  return ({ status: { check, members } }) => (check === undefined || members.length < 2 ? [] : read(check));
}

export const CHECK_ROWS: readonly MetricRow<MemberReading>[] = [
  [
    'quorate_checks_total',
    'counter',
    'Data consistency checks across all members, by result: equal, different or not-checked.',
    ({ metrics }) => Object.entries(metrics.checks ?? {}).map(([result, value]) => ({ value, labels: { result } })),
    ['result'],
  ],
  [
    'quorate_check_last_timestamp_seconds',
    'gauge',
    'Time of the last consistency check. Absent before the first check and in a single-member cluster.',
    fromLatestCheck(({ dateMs }) => dateMs / 1000),
  ],
  [
    'quorate_check_last_equal_timestamp_seconds',
    'gauge',
    'Time of the last consistency check in which all members matched, or 0 if none. ' +
      'Absent before the first check and in a single-member cluster.',
    fromLatestCheck(({ equalDateMs = 0 }) => equalDateMs / 1000),
  ],
  [
    'quorate_check_differing_members',
    'gauge',
    "Members whose data differs from the majority's and that have not been replaced yet.",
    ({ status }) => status.check?.differing.length ?? 0,
  ],
];
