/** Metrics of the audit log. */
import type { AuditLog } from '../auth/audit.js';
import type { MetricRow } from './scraped.js';

export const AUDIT_ROWS: readonly MetricRow<Pick<AuditLog, 'linesLost'>>[] = [
  [
    'quorate_audit_lines_lost_total',
    'counter',
    'Audit log lines dropped because the disk was full or too slow.',
    ({ linesLost }) => linesLost,
  ],
];
