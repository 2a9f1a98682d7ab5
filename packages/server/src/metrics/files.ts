/** Metrics of a member's repairs, and of the checks of its files. */
import type { FileMetrics } from '@quorate/replica';
import type { MetricRow } from './scraped.js';

export const FILE_ROWS: readonly MetricRow<FileMetrics>[] = [
  [
    'quorate_repairs_total',
    'counter',
    'Times that this member has set its files aside and returned as a learner. The count survives restarts.',
    ({ repairs }) => repairs,
  ],
  [
    'quorate_last_repair_timestamp_seconds',
    'gauge',
    "Date of this member's last repair, or 0.",
    ({ repairedAtMs }) => repairedAtMs / 1000,
  ],
  ['quorate_file_checks_total', 'counter', 'Times that this member has read all its files.', ({ checks }) => checks],
  [
    'quorate_last_file_check_timestamp_seconds',
    'gauge',
    'Date at which this member last read all its files, in a check or at its start.',
    ({ checkedAtMs }) => checkedAtMs / 1000,
  ],
  [
    'quorate_damaged_files_total',
    'counter',
    'Damaged files that checks have found.',
    ({ damagedTotal }) => damagedTotal,
  ],
  [
    'quorate_damaged_files',
    'gauge',
    '1 while a damaged file is not replaced yet, otherwise 0.',
    ({ damaged }) => damaged,
  ],
  [
    'quorate_former_state',
    'gauge',
    "1 while the member keeps a state that the leader's snapshot has contradicted, otherwise 0.",
    ({ formerState }) => formerState,
  ],
];
