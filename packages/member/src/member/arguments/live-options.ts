/** The options of open() that can change while a member runs. */

import type { StoreLimits } from '@quorate/replica';
import type { FieldChecks } from '@quorate/store/arguments';
import { checks } from '@quorate/store/arguments';
import { historyBytesWithin, machineMemory, quotaOptions, userLeasesWithin } from './memory-quota.js';

/** The options of `configure()`. Each means the same as in open(). */
export interface LiveOptions {
  /** Memory quota in bytes. 0 selects the default, and a negative value disables the quota. */
  readonly quotaBytes?: number | undefined;
  /** Limit on the leases of each user who lacks the role root. */
  readonly userLeasesMax?: number | undefined;
  /** Memory limit for history in bytes. */
  readonly historyBytesMax?: number | undefined;
}

export const LIVE_OPTIONS: FieldChecks<LiveOptions> = {
  quotaBytes: checks.optional(checks.integer(Number.MIN_SAFE_INTEGER)),
  userLeasesMax: checks.optional(checks.integer(0)),
  historyBytesMax: checks.optional(checks.integer(0)),
};

/** Fills in the defaults, which depend on the quota. */
export function storeLimitsOf({
  quotaBytes = 0,
  userLeasesMax,
  historyBytesMax,
}: LiveOptions): StoreLimits & { readonly userLeasesMax: number } {
  const quota = quotaOptions(quotaBytes, machineMemory());
  return {
    quotaGrownBytes: undefined,
    ...quota,
    userLeasesMax: userLeasesMax ?? userLeasesWithin(quota),
    historyBytesMax: historyBytesMax ?? historyBytesWithin(quota.quotaBytes),
  };
}
