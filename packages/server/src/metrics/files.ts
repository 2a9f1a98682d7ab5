/** Metrics of a member's repairs, and of the checks of its files. */
import type { FileMetrics } from '@quorate/member';
import type { MetricRow } from './scraped.js';

export const FILE_ROWS: readonly MetricRow<FileMetrics>[] = [
  [
    'quorate_repairs_total',
    'counter',
    'Number of repairs in which this member moved its files aside and rejoined as a learner. Persists across restarts.',
    ({ repairs }) => repairs,
  ],
  [
    'quorate_last_repair_timestamp_seconds',
    'gauge',
    "Time of this member's last repair; 0 if there was none.",
    ({ repairedAtMs }) => repairedAtMs / 1000,
  ],
  [
    'quorate_file_checks_total',
    'counter',
    "Completed integrity checks of this member's files.",
    ({ checks }) => checks,
  ],
  [
    'quorate_last_file_check_timestamp_seconds',
    'gauge',
    'Time when this member last verified all its files, in an integrity check or at startup.',
    ({ checkedAtMs }) => checkedAtMs / 1000,
  ],
  [
    'quorate_damaged_files_total',
    'counter',
    'Damaged files found by integrity checks.',
    ({ damagedTotal }) => damagedTotal,
  ],
  [
    'quorate_damaged_files',
    'gauge',
    '1 while a damaged file is awaiting replacement, otherwise 0.',
    ({ damaged }) => damaged,
  ],
  [
    'quorate_former_state',
    'gauge',
    "1 while the member retains a copy of data that conflicted with the leader's snapshot, otherwise 0.",
    ({ formerState }) => formerState,
  ],
];
