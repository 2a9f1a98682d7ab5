/** Settings of the comparison of the members' states, of the check of a member's files, and of repairs. */
import { CHECK_INTERVAL_MS } from '@quorate/core';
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
    "time between comparisons of all members' data, while this member leads; 0: only on request, around snapshots that are sent, and after a repair",
    { default: CHECK_INTERVAL_MS, option: 'checkIntervalMs' },
  ),
  checkAtStart: setting(
    'QUORATE_CHECK_AT_START',
    boolean,
    "ask for a comparison of all members' data as soon as this member has started",
    { default: false, option: 'checkAtStart' },
  ),
  repair: setting(
    'QUORATE_REPAIR',
    boolean,
    'whether a member that differs from the majority, or whose files are damaged at a start, sets them aside and gets the data from the others',
    { default: true, option: 'repair' },
  ),
  fileCheckMs: setting(
    'QUORATE_FILE_CHECK_INTERVAL',
    duration(0, 21 * DAY_MS),
    "time between two checks of the member's own files, which a new snapshot replaces if they are damaged; 0 turns the checks off, but a removed file is always noticed",
    { default: DAY_MS, option: 'fileCheckMs' },
  ),
};
