/** The sizes and times of uploads. Simulations lower them, so that rare cases occur more often. */

import { RETRY_POLICY, type RetryPolicy } from '../bucket/retrying-bucket.js';
import { BACKUP_INTERVAL_MS, BACKUP_KEEP_MS } from '../common/options.js';
import { PART_BYTES_MAX } from '../format/records.js';

const MiB = 1024 * 1024;
const HOUR_MS = 3_600_000;

export interface UploadLimits extends Omit<RetryPolicy, 'patienceMs' | 'firstContactMs'> {
  /** Milliseconds between two log files. */
  readonly intervalMs: number;
  /** Milliseconds for which every revision stays restorable. */
  readonly keepMs: number;
  /** Milliseconds between two looks at an idle member. A busy member is looked at four times as often. */
  readonly lookMs: number;
  /** Milliseconds between the requests that can wait: uploads of mere renewals and time stamps, notes, checks, and retention after a failure. */
  readonly slowPeriodMs: number;
  /** Bytes of entries at which a log file is uploaded before its time. */
  readonly fileBytes: number;
  /** Size of a part of a full. */
  readonly partBytes: number;
  /** Age in milliseconds at which a full is followed by the next. */
  readonly fullMs: number;
  /** Bytes of log below which its size causes no full, however small the state is. */
  readonly fullLogBytesMin: number;
  /** Milliseconds between two checks of the bucket. */
  readonly bucketCheckMs: number;
  /** Milliseconds between two listings of a prefix that belongs to another cluster. */
  readonly refusedMs: number;
  /** Longest silence in milliseconds of a leader that uploads. Followers wait three times as long before they complain. */
  readonly progressMs: number;
}

export const UPLOAD_LIMITS: UploadLimits = {
  ...RETRY_POLICY,
  intervalMs: BACKUP_INTERVAL_MS.default,
  keepMs: BACKUP_KEEP_MS.default,
  lookMs: 1_000,
  slowPeriodMs: 60_000,
  fileBytes: 8 * MiB,
  partBytes: PART_BYTES_MAX,
  fullMs: 24 * HOUR_MS,
  fullLogBytesMin: 64 * MiB,
  bucketCheckMs: HOUR_MS,
  refusedMs: 60_000,
  progressMs: 5_000,
};
