/** Metrics of slow requests, disk hangs and reloads of the settings. */
import type { DiskHang } from '@quorate/member/serving';
import type { MetricRow } from './scraped.js';

export interface Diagnosis {
  readonly slow: { readonly total: number };
  diskHang(): DiskHang | undefined;
  readonly settings: { readonly hasFailed: boolean; readonly restartNeeded: readonly string[] } | undefined;
}

export const DIAGNOSIS_ROWS: readonly MetricRow<Diagnosis>[] = [
  [
    'quorate_slow_requests_total',
    'counter',
    'Requests that exceeded QUORATE_SLOW_REQUEST or QUORATE_SLOW_APPLY, whether or not they were logged.',
    ({ slow }) => slow.total,
  ],
  [
    'quorate_disk_hang_seconds',
    'gauge',
    'How long a stalled disk operation has been running; 0 unless it has exceeded QUORATE_DISK_TIMEOUT.',
    (source) => (source.diskHang()?.milliseconds ?? 0) / 1000,
  ],
  [
    'quorate_settings_reload_failed',
    'gauge',
    '1 if the last settings reload failed because of invalid settings.',
    ({ settings }) => Number(settings?.hasFailed === true),
  ],
  [
    'quorate_settings_restart_needed',
    'gauge',
    'Changed settings that take effect only after a restart.',
    ({ settings }) => settings?.restartNeeded.length ?? 0,
  ],
];
