/**
 * Frozen compatibility code for a store without server-side rate limits. Recognizes a countdown: a limit whose caller
 * passes the shrinking time until a reset as `perMs`. countdowns.ts in @quorate/proto has the rules.
 */
import { arePeriodsNear, continuesCountdown, isSecondLimit } from '@quorate/proto/countdowns';
import type { CallOptions } from '../../arguments/call-options.js';
import { textOf } from '../../arguments/values.js';
import type { KeyValue } from '../../store/backend.js';
import type { BasicStore } from '../../store/basic-store.js';

/**
 * Recorded in place of the count by the longer of two constant limits. Only a nearly equal period then counts as its
 * countdown.
 */
const FIXED_PERIOD_COUNT = 0;

/**
 * Returns the suffix that records the count in a slot's value: a fraction so small that every release still parses the
 * value as the TTL.
 */
function countSuffix(count: number): string {
  return `.${'0'.repeat(17)}${count}`;
}

export function periodOf({ value }: KeyValue): number {
  return Number(textOf(value));
}

function slotsWithCount(slots: readonly KeyValue[], count: number): readonly KeyValue[] {
  return slots.filter(
    (slot) => textOf(slot.value).endsWith(countSuffix(count)) && Number.isSafeInteger(periodOf(slot)),
  );
}

/**
 * Whether `ttlMs` is the remaining time of the period that these slots were taken with, so that the call shares their
 * window.
 */
export async function isCountdown(
  store: BasicStore,
  slots: readonly KeyValue[],
  count: number,
  ttlMs: number,
  call: CallOptions,
): Promise<boolean> {
  const near = slotsWithCount(slots, FIXED_PERIOD_COUNT).filter((slot) => arePeriodsNear(periodOf(slot), ttlMs));
  const [longest] = [...slotsWithCount(slots, count), ...near].toSorted(
    (one, other) => periodOf(other) - periodOf(one) || other.modRevision - one.modRevision,
  );

  if (longest === undefined) return false;
  const { remainingSeconds } = await store.leases.timeToLive(longest.lease, call);
  // The store rounds down, so a slot with 0 seconds still counts.
  return continuesCountdown(ttlMs, periodOf(longest), remainingSeconds * 1000 + 1);
}

/**
 * Whether a shorter limit with this count has just taken one of the slots. Its period must not be mistaken later for
 * the remaining time of this limit.
 */
async function followsShorterLimit(
  store: BasicStore,
  slots: readonly KeyValue[],
  count: number,
  ttlMs: number,
  call: CallOptions,
): Promise<boolean> {
  const [newest] = slotsWithCount(slots, count)
    .filter((slot) => periodOf(slot) < ttlMs)
    .toSorted((one, other) => other.modRevision - one.modRevision);
  if (newest === undefined) return false;
  const { remainingSeconds, grantedSeconds } = await store.leases.timeToLive(newest.lease, call);
  return isSecondLimit(ttlMs, periodOf(newest), (grantedSeconds - remainingSeconds - 1) * 1000);
}

/** Returns the value of a new slot. `slots` are those of the name's other periods. */
export async function slotValue(
  store: BasicStore,
  slots: readonly KeyValue[],
  count: number,
  ttlMs: number,
  call: CallOptions,
): Promise<string> {
  return `${ttlMs}${countSuffix((await followsShorterLimit(store, slots, count, ttlMs, call)) ? FIXED_PERIOD_COUNT : count)}`;
}
