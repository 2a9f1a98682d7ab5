/** Settings for slow requests and a disk that hangs. See docs/operating/monitoring.md. */
import { duration } from './kinds.js';
import { type Setting, setting } from './setting.js';

export interface DiagnosisConfig {
  /** 0 turns this threshold off, and likewise the next. */
  readonly slowRequestMs: number;
  readonly slowApplyMs: number;
  readonly diskTimeoutMs: number;
}

const HOUR_MS = 60 * 60_000;

export const diagnosisSettings: { readonly [K in keyof DiagnosisConfig]: Setting<DiagnosisConfig[K]> } = {
  slowRequestMs: setting(
    'QUORATE_SLOW_REQUEST',
    duration(0, HOUR_MS),
    'a longer request is logged with its caller and phases; 0: none',
    { default: 300 },
  ),
  slowApplyMs: setting(
    'QUORATE_SLOW_APPLY',
    duration(0, HOUR_MS),
    'a request is also logged if applying or reading it takes longer; 0: none',
    { default: 100 },
  ),
  diskTimeoutMs: setting(
    'QUORATE_DISK_TIMEOUT',
    duration(100, HOUR_MS),
    'a longer operation on the data directory is logged, and fails /readyz until it ends',
    { default: 10_000, option: 'diskTimeoutMs' },
  ),
};
