/** Settings of the comparison of the members' states, of the check of a member's files, and of repairs. */
import { CHECK_INTERVAL_MS } from '@quorate/replica';
import { boolean, duration } from './kinds.js';
import { type Setting, setting } from './setting.js';

export interface CheckConfig {
  readonly checkIntervalMs: number;
  readonly checkAtStart: boolean;
  readonly repair: boolean;
  readonly fileCheckMs: number;
}

const DAY_MS = 24 * 3_600_000;

export const checkSettings: { readonly [K in keyof CheckConfig]: Setting<CheckConfig[K]> } = {
  checkIntervalMs: setting(
    'QUORATE_CHECK_INTERVAL',
    duration(0, 1000 * CHECK_INTERVAL_MS),
    'how often the leader checks that all members have the same data. With 0, checks run only on request, for ' +
      'snapshot transfers and after repairs',
    { default: CHECK_INTERVAL_MS, option: 'checkIntervalMs' },
  ),
  checkAtStart: setting(
    'QUORATE_CHECK_AT_START',
    boolean,
    'request a data consistency check across all members when this member starts',
    { default: false, option: 'checkAtStart' },
  ),
  repair: setting(
    'QUORATE_REPAIR',
    boolean,
    'automatically repair this member when its data differs from that of the majority, or when damaged files ' +
      'are found at startup. A repair moves the old files aside and copies the data from the cluster',
    { default: true, option: 'repair' },
  ),
  fileCheckMs: setting(
    'QUORATE_FILE_CHECK_INTERVAL',
    duration(0, 21 * DAY_MS),
    "how often to check this member's files for corruption; 0 disables the check. Damaged files are replaced " +
      'with a new snapshot. Deleted files are detected even if the check is disabled',
    { default: DAY_MS, option: 'fileCheckMs' },
  ),
};
