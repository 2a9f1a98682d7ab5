/** Settings of the comparison of the members' states. */
import { CHECK_INTERVAL_MS } from '@quorate/replica/core/checks/schedule';
import { boolean, duration } from './kinds.js';
import { type Setting, setting } from './setting.js';

export interface CheckConfig {
  readonly checkIntervalMs: number;
  readonly checkAtStart: boolean;
}

export const checkSettings: { readonly [K in keyof CheckConfig]: Setting<CheckConfig[K]> } = {
  checkIntervalMs: setting(
    'QUORATE_CHECK_INTERVAL',
    duration(0, 1000 * CHECK_INTERVAL_MS),
    "time between comparisons of all members' data, while this member leads; 0: only on request and after a repair",
    { default: CHECK_INTERVAL_MS, option: 'checkIntervalMs' },
  ),
  checkAtStart: setting(
    'QUORATE_CHECK_AT_START',
    boolean,
    "ask for a comparison of all members' data as soon as this member has started",
    { default: false, option: 'checkAtStart' },
  ),
};
