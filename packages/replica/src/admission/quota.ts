/**
 * Enforces the store's quota: once keys, values and history use too much memory, writes that add data are refused.
 *
 * Three kinds of command add data: a put, a transaction with a put in any branch, and a lease grant. The leader checks
 * the quota before proposing such a command, and refuses the command while the no-space alarm is active. Deletes,
 * compactions, lease renewals, lease revocations and alarm commands are always allowed.
 *
 * The first write that exceeds the quota raises the alarm. The leader proposes the alarm and then the write, so that
 * the alarm is already visible when the client gets the error. The state machine rejects that write, unless it is a
 * lease grant.
 *
 * A write is charged the most that it can store (packages/state-machine/src/write/cost.ts). The leader reserves that
 * cost until the write is applied, so pending writes cannot take the store beyond the quota. A write that does not fit
 * beside the reservations waits for them to end, because they are only upper bounds. Concurrent writes thus raise the
 * alarm no sooner than the same writes would in sequence.
 *
 * A transaction that copies many values can cost far more than any request. While the largest request would still fit,
 * such a transaction is refused without an alarm, because the store has space for all other writes.
 *
 * Some writes add a little in order to free more: a queue's worker must claim a job before it can delete the job. Such
 * a write asks for the reserve (QUOTA_RESERVE_BYTES), and passes the alarm as long as it fits there. The history that
 * these writes leave is compacted early, because it would otherwise use up the reserve. A write that asks for the
 * reserve and adds nothing only requests that compaction, as a queue does before it deletes results.
 *
 * Rate limits would fill any quota with the keys of allowed calls. They are refused earlier, without an alarm
 * (rate-limit-memory.ts).
 *
 * The quota has two limits: one for all memory, and one for the part on the JavaScript heap. A store with long keys
 * reaches the heap limit first.
 *
 * A new leader may raise a limit, up to a maximum, if the store is already too large for that limit. Otherwise,
 * upgrading from a release with a larger limit would stop all writes.
 *
 * The alarm is cleared automatically when usage falls below a fraction of the quota (ALARM_CLEAR_FRACTION) and the
 * rejected write would fit. Without this margin, the next put would raise the alarm again. If an operator raised the
 * alarm while the store had free space, the alarm stays active.
 */
import { type Alarm, type Cost, type ErrorResponse, type StateMachine } from '@quorate/state-machine';
import {
  ALARM_CLEAR_FRACTION,
  COMMAND_BYTES_MAX,
  PENDING_WORK_BYTES_MAX,
  QUOTA_GROWTH,
  QUOTA_RESERVE_BYTES,
} from '../common/limits.js';
import type { QuotaOptions } from '../common/options.js';

/**
 * `full` means that the command would exceed the quota but the no-space alarm has not been raised yet. `wait` means
 * that the verdict depends on pending writes.
 */
export type QuotaVerdict = 'fits' | 'wait' | 'refused' | 'full';

export type Memory = Readonly<Pick<Cost, 'bytes' | 'heapBytes'>>;
type MemoryCost = Readonly<Pick<Cost, 'bytes' | 'heapBytes' | 'workBytes'>>;

export const NO_SPACE: ErrorResponse = { kind: 'error', code: 'no-space' };

export class Quota {
  #options: QuotaOptions;
  #bytesMax = 0;
  #heapBytesMax = 0;
  /**
   * Ids of the members whose no-space alarms may be cleared automatically. This applies to alarms from an earlier term,
   * and to alarms that were active while the store was nearly full.
   */
  #clearableAlarms = new Set<number>();
  /** Size in bytes of the write that triggered the no-space alarm; 0 if this leader has not raised the alarm. */
  #rejectedWriteBytes = 0;
  /**
   * Whether a write has needed more than half of QUOTA_RESERVE_BYTES, or has requested a compaction, since the last
   * compaction.
   */
  #isReserveLow = false;

  constructor(options: QuotaOptions, store: StateMachine) {
    this.#options = options;
    this.#computeLimits(store);
  }

  /** Replaces the limits. review() then clears an alarm for which the store has become small enough. */
  configure(options: QuotaOptions, store: StateMachine): void {
    this.#options = options;
    this.#computeLimits(store);
  }

  /** The current limit, or a negative number if there is no quota. */
  get bytesMax(): number {
    return this.#bytesMax;
  }

  get heapBytesMax(): number {
    return this.#heapBytesMax;
  }

  /**
   * Returns the free space after subtracting the `reserved` cost of pending writes. The history counts as free, because
   * a compaction frees it.
   */
  freeSpaceOf(store: StateMachine, reserved: Memory): Memory {
    if (this.#bytesMax < 0) return { bytes: Number.POSITIVE_INFINITY, heapBytes: Number.POSITIVE_INFINITY };
    return {
      bytes: this.#bytesMax - store.bytes + store.historyBytes - reserved.bytes,
      heapBytes: this.#heapBytesMax - store.heapBytes - reserved.heapBytes,
    };
  }

  /** Checks whether a command of this cost fits within the quota, beside the `reserved` cost of pending writes. */
  check(
    store: StateMachine,
    cost: MemoryCost & { readonly usesReserve?: boolean },
    reserved: MemoryCost,
  ): QuotaVerdict {
    if (cost.bytes === 0) {
      this.#isReserveLow ||= cost.usesReserve === true;
      return 'fits';
    }

    if (this.#bytesMax >= 0 && cost.usesReserve !== true && noSpaceAlarms(store).length > 0) return 'refused';
    if (cost.workBytes > 0 && reserved.workBytes > PENDING_WORK_BYTES_MAX) return 'wait';
    if (this.#bytesMax < 0) return 'fits';

    const freeBytes = this.#bytesMax - store.bytes - reserved.bytes;
    const excessHeapBytes = store.heapBytes + reserved.heapBytes + cost.heapBytes - this.#heapBytesMax;
    if (cost.usesReserve === true) {
      const excessBytes = Math.max(cost.bytes - freeBytes, excessHeapBytes);
      if (excessBytes > QUOTA_RESERVE_BYTES / 2) this.#isReserveLow = true;
      return excessBytes <= QUOTA_RESERVE_BYTES ? 'fits' : reserved.bytes > 0 ? 'wait' : 'refused';
    }

    const fitsHeap = excessHeapBytes <= 0;
    if (fitsHeap && cost.bytes <= freeBytes) return 'fits';
    if (reserved.bytes > 0) return 'wait';
    if (fitsHeap && freeBytes >= COMMAND_BYTES_MAX) return 'refused';

    // Remember the write's size, capped at the largest request and at half the quota. The no-space alarm is cleared
    // only once that many bytes are free. Without the cap, a huge write could keep the alarm active forever.
    this.#rejectedWriteBytes = Math.min(cost.bytes, COMMAND_BYTES_MAX, this.#bytesMax / 2);
    return 'full';
  }

  /**
   * Whether to compact all history to free the reserve above the quota. False while the store has free space, however
   * much a write has asked for.
   */
  isReserveLow(store: StateMachine): boolean {
    this.#isReserveLow &&= !this.#hasSpace(store, 0);
    return this.#isReserveLow;
  }

  /** Call this when the leader proposes a compaction. */
  onCompactionProposed(): void {
    this.#isReserveLow = false;
  }

  /**
   * Call this when the leader's own alarm has been applied. The sweep may free space before review() has seen the store
   * full.
   */
  onAlarmRaised(member: number): void {
    this.#clearableAlarms.add(member);
  }

  /**
   * Returns a no-space alarm that can now be cleared, if any. The leader calls this at every tick, with `isNew` true on
   * the first tick of its term.
   */
  review(store: StateMachine, isNew: boolean): Alarm | undefined {
    if (isNew) {
      this.#computeLimits(store);
      this.#rejectedWriteBytes = 0;
    }

    const active = noSpaceAlarms(store);
    if (active.length === 0) {
      this.#clearableAlarms.clear();
      return undefined;
    }

    const hasSpace = this.#hasSpace(store, 0);
    if (isNew || !hasSpace) for (const { member } of active) this.#clearableAlarms.add(member);
    const ended = hasSpace ? active.find(({ member }) => this.#clearableAlarms.has(member)) : undefined;
    if (ended !== undefined) this.#rejectedWriteBytes = 0;
    return ended;
  }

  /** Whether a no-space alarm stays active only because of the store's history. */
  isFullOfHistory(store: StateMachine): boolean {
    return noSpaceAlarms(store).length > 0 && !this.#hasSpace(store, 0) && this.#hasSpace(store, store.historyBytes);
  }

  /**
   * Whether the store has enough free space to clear the alarm, once `freedBytes` are freed. They may all be on the
   * heap.
   */
  #hasSpace({ bytes, heapBytes }: StateMachine, freedBytes: number): boolean {
    return (
      this.#bytesMax < 0 ||
      (bytes - freedBytes <
        Math.min(this.#bytesMax * ALARM_CLEAR_FRACTION, this.#bytesMax - this.#rejectedWriteBytes) &&
        heapBytes - freedBytes < this.#heapBytesMax * ALARM_CLEAR_FRACTION)
    );
  }

  #computeLimits(store: StateMachine): void {
    const {
      quotaBytes,
      quotaGrownBytes,
      heapQuotaBytes = Number.POSITIVE_INFINITY,
      heapQuotaGrownBytes,
    } = this.#options;
    this.#bytesMax = raisedLimit(store.bytes, quotaBytes, quotaGrownBytes);

    // Raise the heap limit only for a store that is more than QUOTA_GROWTH times as large as the limit. Such a store
    // must have been filled under a higher limit.
    //
    // If a merely full store qualified too, every election would raise the limit further. Eventually a follower would
    // lack the memory to load a snapshot beside its old state.
    const isOversized = store.heapBytes > heapQuotaBytes * QUOTA_GROWTH;
    this.#heapBytesMax = isOversized
      ? raisedLimit(store.heapBytes, heapQuotaBytes, heapQuotaGrownBytes)
      : heapQuotaBytes;
  }
}

function raisedLimit(bytes: number, bound: number, boundMax: number = bound): number {
  return bound < 0 ? bound : Math.max(bound, Math.min(boundMax, Math.ceil(bytes * QUOTA_GROWTH)));
}

function noSpaceAlarms(store: StateMachine): readonly Alarm[] {
  const alarms = store.alarms();
  // This runs on every write, so avoid allocating when there are no alarms.
  return alarms.length === 0 ? alarms : alarms.filter(({ alarm }) => alarm === 'no-space');
}
