/** The sizes and times of uploads. Simulations lower them, so that rare cases occur more often. */

import { RETRY_POLICY, type RetryPolicy } from '../bucket/retrying-bucket.js';
import { BACKUP_INTERVAL_MS, BACKUP_KEEP_MS } from '../common/options.js';
import { PART_BYTES_MAX } from '../format/records.js';

const MiB = 1024 * 1024;
const HOUR_MS = 3_600_000;

export interface UploadLimits extends Omit<RetryPolicy, 'retryForMs' | 'firstContactMs'> {
  /** Milliseconds between two log files. */
  readonly intervalMs: number;
  /** Milliseconds for which every revision stays restorable. */
  readonly keepMs: number;
  /**
   * Milliseconds between two polls for new entries while the member is idle. A busy member polls four times as often.
   */
  readonly pollMs: number;
  /**
   * Milliseconds between low-priority requests: uploads of mere lease renewals and timestamps, marker files, quick
   * checks, and retention after a failure.
   */
  readonly slowPeriodMs: number;
  /** Bytes of entries at which a log file is uploaded without waiting for the interval. */
  readonly fileBytes: number;
  /** Size of a part of a full backup. */
  readonly partBytes: number;
  /** Age in milliseconds at which a full backup is followed by the next. */
  readonly fullBackupIntervalMs: number;
  /** A new full backup is taken once the log since the last one exceeds both the state's size and this many bytes. */
  readonly fullLogBytesMin: number;
  /** Milliseconds between two checks of the bucket. */
  readonly bucketCheckMs: number;
  /** Milliseconds between two listings of a prefix that belongs to another cluster. */
  readonly refusedRetryMs: number;
  /**
   * Maximum milliseconds between the leader's progress messages. Followers report a failure after three times as long.
   */
  readonly progressMs: number;
}

export const UPLOAD_LIMITS: UploadLimits = {
  ...RETRY_POLICY,
  intervalMs: BACKUP_INTERVAL_MS.default,
  keepMs: BACKUP_KEEP_MS.default,
  pollMs: 1_000,
  slowPeriodMs: 60_000,
  fileBytes: 8 * MiB,
  partBytes: PART_BYTES_MAX,
  fullBackupIntervalMs: 24 * HOUR_MS,
  fullLogBytesMin: 64 * MiB,
  bucketCheckMs: HOUR_MS,
  refusedRetryMs: 60_000,
  progressMs: 5_000,
};
