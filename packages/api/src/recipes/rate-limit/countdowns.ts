/** Compatibility code, frozen: recognises a countdown at a store that cannot check limits. countdowns.ts in @quorate/proto has the rules. */
import { arePeriodsNear, continuesCountdown, isSecondLimit } from '@quorate/proto/countdowns';
import type { CallOptions } from '../../arguments/call-options.js';
import { textOf } from '../../arguments/values.js';
import type { KeyValue } from '../../store/backend.js';
import type { BasicStore } from '../../store/basic-store.js';

/** The count that the longer of two fixed limits records. Only a near period continues such a call as a countdown. */
const FIXED = 0;

/** Returns the end of a slot's value, which records the count. The fraction is so small that every release parses the value as the TTL. */
function countMark(count: number): string {
  return `.${'0'.repeat(17)}${count}`;
}

export function periodOf({ value }: KeyValue): number {
  return Number(textOf(value));
}

function withCount(slots: readonly KeyValue[], count: number): readonly KeyValue[] {
  return slots.filter((slot) => textOf(slot.value).endsWith(countMark(count)) && Number.isSafeInteger(periodOf(slot)));
}

/** Whether a check continues a countdown whose calls have these slots. */
export async function isCountdown(
  store: BasicStore,
  slots: readonly KeyValue[],
  count: number,
  ttlMs: number,
  call: CallOptions,
): Promise<boolean> {
  const near = withCount(slots, FIXED).filter((slot) => arePeriodsNear(periodOf(slot), ttlMs));
  const [longest] = [...withCount(slots, count), ...near].toSorted(
    (one, other) => periodOf(other) - periodOf(one) || other.modRevision - one.modRevision,
  );
  if (longest === undefined) return false;
  const { remainingSeconds } = await store.leases.timeToLive(longest.lease, call);
  // The store rounds down, so a slot with 0 seconds still counts.
  return continuesCountdown(ttlMs, periodOf(longest), remainingSeconds * 1000 + 1);
}

/** Whether a shorter limit with this count has just taken one of the slots. It must not pass for this limit's countdown later. */
async function followsShorterLimit(
  store: BasicStore,
  slots: readonly KeyValue[],
  count: number,
  ttlMs: number,
  call: CallOptions,
): Promise<boolean> {
  const [newest] = withCount(slots, count)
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
  return `${ttlMs}${countMark((await followsShorterLimit(store, slots, count, ttlMs, call)) ? FIXED : count)}`;
}
