/** Settings of a member's repair, and of the check of its files. */
import { boolean, duration } from './kinds.js';
import { type Setting, setting } from './setting.js';

export interface RepairConfig {
  readonly repair: boolean;
  readonly fileCheckMs: number;
}

const DAY_MS = 24 * 3_600_000;

export const repairSettings: { readonly [K in keyof RepairConfig]: Setting<RepairConfig[K]> } = {
  repair: setting(
    'QUORATE_REPAIR',
    boolean,
    'whether a member that differs from the majority, or whose files are damaged at a start, sets them aside and gets the data from the others',
    { default: true, option: 'repair' },
  ),
  fileCheckMs: setting(
    'QUORATE_FILE_CHECK_INTERVAL',
    duration(0, 21 * DAY_MS),
    "time between two checks of the member's own files, which a new snapshot replaces if they are damaged; 0 turns the checks off",
    { default: DAY_MS, option: 'fileCheckMs' },
  ),
};
