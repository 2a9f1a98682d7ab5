/** The quota of `testStore({ quotaBytes })`. A real member's quota needs a log and a leader. */

import { nodePlatform } from '@quorate/io/node';
import { ALARM_CLEAR_FRACTION, EXPIRED_AT_ONCE_MAX, QUOTA_RESERVE_BYTES } from '@quorate/replica';
import { type Command, costOf, encodeCommand, type StateMachine } from '@quorate/state-machine';
import { historyBytesWithin } from './arguments/memory-quota.js';

export class TestQuota {
  readonly bytesMax: number;
  /** Whether the store refuses every put, as a real one does from the first that does not fit until it has room. */
  #isFull = false;

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax;
  }

  /** Whether the store has room for a command. The history counts as free, because a compaction would free it. */
  admits(store: StateMachine, command: Command): boolean {
    const valueBytesOf = (key: string): number => store.get(key)?.value.length ?? 0;
    const cost = costOf(nodePlatform, encodeCommand(nodePlatform, command), valueBytesOf, store.clusterVersion);
    if (cost.bytes === 0) return true;

    const liveBytes = store.bytes - store.historyBytes;
    if (cost.usesReserve) return liveBytes + cost.bytes <= this.bytesMax + QUOTA_RESERVE_BYTES;
    this.#isFull &&= liveBytes >= ALARM_CLEAR_FRACTION * this.bytesMax;
    this.#isFull ||= liveBytes + cost.bytes > this.bytesMax;
    return !this.#isFull;
  }

  /** Returns a command with which a leader would now free memory, if any. */
  cleanUpOf(store: StateMachine): Command['operation'] | undefined {
    const leases = store.abandonedLeases(EXPIRED_AT_ONCE_MAX);
    if (leases.length > 0) return { kind: 'lease-expire', leases, timeMs: 0 };
    const isDue = store.historyBytes > historyBytesWithin(this.bytesMax) && store.compactRevision < store.revision;
    return isDue ? { kind: 'compact', revision: store.revision } : undefined;
  }
}
