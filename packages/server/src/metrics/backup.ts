/** Metrics of continuous backup. A member without backup settings has none. */
import type { BackupStatus } from '@quorate/member';
import type { MetricRow } from './scraped.js';

function seconds(milliseconds = 0): number {
  return milliseconds / 1000;
}

export const BACKUP_ROWS: readonly MetricRow<BackupStatus>[] = [
  [
    'quorate_backup_pending_seconds',
    'gauge',
    'Age of the oldest write not yet uploaded to the backup; 0 if there is none.',
    ({ pendingMs }) => seconds(pendingMs),
  ],
  [
    'quorate_backup_healthy',
    'gauge',
    'Whether writes are being uploaded to the backup. If not, `quorate status` shows the reason.',
    ({ state }) => Number(state === 'ok'),
  ],
  [
    'quorate_backup_last_upload_timestamp_seconds',
    'gauge',
    'Time of the last backup upload; 0 if unknown. A cluster without writes uploads nothing.',
    ({ lastUploadMs }) => seconds(lastUploadMs),
  ],
  [
    'quorate_backup_last_full_timestamp_seconds',
    'gauge',
    'Time of the newest full backup; 0 if unknown.',
    ({ lastFullMs }) => seconds(lastFullMs),
  ],
  [
    'quorate_backup_earliest_timestamp_seconds',
    'gauge',
    'Earliest time to which the current backup timeline can be restored; 0 if unknown.',
    ({ earliestMs }) => seconds(earliestMs),
  ],
  [
    'quorate_backup_verified_timestamp_seconds',
    'gauge',
    'Time of the last successful `quorate backup verify`, read hourly from the bucket; 0 if there was none.',
    ({ verifiedMs }) => seconds(verifiedMs),
  ],
  ['quorate_backup_uploads_total', 'counter', 'Backup files uploaded by this member.', ({ uploads }) => uploads],
  [
    'quorate_backup_uploaded_bytes_total',
    'counter',
    'Backup bytes uploaded by this member.',
    ({ uploadedBytes }) => uploadedBytes,
  ],
  ['quorate_backup_errors_total', 'counter', 'Failed attempts to reach the bucket.', ({ errors }) => errors],
  [
    'quorate_backup_gaps_total',
    'counter',
    'Number of times a full backup was needed because log entries were evicted from memory before being uploaded.',
    ({ gaps }) => gaps,
  ],
];
