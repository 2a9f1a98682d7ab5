/**
 * Tests how the store's quota depends on the available memory, and how the quota grows if the store already exceeds it.
 * Also checks that the alarm is raised before the first write is refused.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { nodePlatform } from '@quorate/io/node';
import { historyBytesWithin, type MachineMemory, quotaOptions } from '@quorate/member/internal';
import { Cost, costOf, decodeCommand, encodeCommand, putOf, StateMachine } from '@quorate/state-machine';
import { Quota, type QuotaVerdict } from '../../src/admission/quota.js';
import { type QuotaOptions } from '../../src/common/options.js';
import { VirtualCluster, type VirtualMember } from '../virtual-cluster.js';

const KiB = 1024;
const MiB = 1024 * KiB;
const GiB = 1024 * MiB;
const NO_SPACE = { kind: 'error', code: 'no-space' };

function put(store: StateMachine, key: string, valueBytes: number): void {
  store.apply({ operation: putOf(key, Buffer.alloc(valueBytes)), limits: undefined });
}

/** Returns a store with either 1,000-byte keys and empty values, or short keys and 1,000-byte values. */
function filled(keys: number, isLongKeyed: boolean): StateMachine {
  const store = new StateMachine(nodePlatform);
  for (let n = 0; n < keys; n++) put(store, `${n}`.padStart(isLongKeyed ? 1_000 : 8, 'k'), isLongKeyed ? 0 : 1_000);
  return store;
}

function costOfPut(valueBytes: number): Cost {
  const data = encodeCommand(nodePlatform, { operation: putOf('a', Buffer.alloc(valueBytes)), limits: undefined });
  return costOf(nodePlatform, data, () => 0);
}

function verdict(options: QuotaOptions, store: StateMachine): QuotaVerdict {
  return new Quota(options, store).check(store, costOfPut(1), new Cost());
}

describe('storage quota', () => {
  it('keys count towards the JavaScript heap limit, but values do not', () => {
    const options = { quotaBytes: GiB, heapQuotaBytes: 500 * KiB };
    assert.equal(verdict(options, filled(400, true)), 'fits');
    assert.equal(verdict(options, filled(500, true)), 'full');
    assert.equal(verdict(options, filled(2_000, false)), 'fits');
    assert.equal(verdict({ ...options, quotaBytes: -1 }, filled(500, true)), 'fits');
  });

  it('during a NOSPACE alarm, writes with `useReserve` succeed until the reserved space runs out', () => {
    const store = filled(1_000, false);
    const quota = new Quota({ quotaBytes: store.bytes }, store);
    store.apply({ operation: { kind: 'alarm', action: 'activate', member: 1, alarm: 'no-space' }, limits: undefined });
    assert.equal(quota.check(store, costOfPut(1), new Cost()), 'refused');
    const seen: string[] = [];
    for (let n = 0; n < 5; n += 1) {
      const success = [putOf(`more/${n}`, new Uint8Array(900 * KiB))];
      const command = {
        operation: { kind: 'txn', compares: [], success, failure: [], useReserve: true },
        limits: undefined,
      } as const;
      const data = encodeCommand(nodePlatform, command);
      assert.deepEqual([data[0], decodeCommand(nodePlatform, data)], [5, command]);
      const found = quota.check(
        store,
        costOf(nodePlatform, data, () => 0),
        new Cost(),
      );
      seen.push(
        `${found === 'fits' ? store.apply(command).response.kind : found}${quota.isReserveLow(store) ? ' low' : ''}`,
      );
    }
    assert.deepEqual(seen, ['txn', 'txn', 'txn low', 'txn low', 'refused low']);
  });

  it('rejecting an oversized write does not cause the reserved space to be reported as low', () => {
    const store = filled(1_000, false);
    const quota = new Quota({ quotaBytes: 8_192 * KiB }, store);
    const huge = { bytes: 16_384 * KiB, heapBytes: 0, workBytes: 0, usesReserve: true };
    assert.deepEqual([quota.check(store, huge, new Cost()), quota.isReserveLow(store)], ['refused', false]);
  });

  it('the quota grows up to `quotaGrownBytes` when the existing store is already too large', () => {
    const store = filled(1_000, false);
    const grown = (quotaGrownBytes: number): number =>
      new Quota({ quotaBytes: 100 * KiB, quotaGrownBytes }, store).bytesMax;
    assert.equal(verdict({ quotaBytes: 100 * KiB }, store), 'full');
    assert.equal(verdict({ quotaBytes: 100 * KiB, quotaGrownBytes: 10 * MiB }, store), 'fits');
    assert.ok(grown(10 * MiB) > store.bytes && grown(10 * MiB) < 1.2 * store.bytes);
    assert.equal(grown(500 * KiB), 500 * KiB);
    const heap = { quotaBytes: GiB, heapQuotaBytes: 10 * KiB };
    assert.equal(verdict({ ...heap, heapQuotaGrownBytes: MiB }, filled(500, true)), 'fits');
    assert.equal(verdict(heap, filled(500, true)), 'full');
  });

  it('the heap quota does not grow for a store that exceeds it only slightly', () => {
    const options = { quotaBytes: GiB, heapQuotaBytes: 500 * KiB, heapQuotaGrownBytes: MiB };
    assert.equal(verdict(options, filled(500, true)), 'full');
  });

  it('an alarm caused by a large write is cleared once that write would fit', () => {
    const store = filled(870, false);
    const options = { quotaBytes: Math.round(store.bytes / 0.87) };
    const quota = new Quota(options, store);
    quota.review(store, true);
    assert.equal(quota.check(store, costOfPut(200_000), new Cost()), 'full');
    assert.equal(quota.review(store, false), undefined);
    const alarm = { member: 1, alarm: 'no-space' } as const;
    store.apply({ operation: { kind: 'alarm', action: 'activate', ...alarm }, limits: undefined });
    assert.equal(quota.review(store, false), undefined);
    store.apply({ operation: { kind: 'delete', key: 'k', rangeEnd: 'l', returnPrevious: false }, limits: undefined });
    store.apply({ operation: { kind: 'compact', revision: store.revision }, limits: undefined });
    while (store.sweep(1_000));
    assert.deepEqual(quota.review(store, false), alarm);
  });

  it('the NOSPACE alarm is raised before a client sees the first rejected write', () => {
    for (const isLeader of [true, false]) {
      const cluster = new VirtualCluster(3, { quotaBytes: 100_000 });
      const { id } = cluster.theLeader;
      const asked = isLeader ? cluster.theLeader : (cluster.followers[0] as VirtualMember);
      let response = asked.put('key', '');
      for (let n = 0; response.kind !== 'error'; n++) response = asked.ask(putOf(`key${n}`, Buffer.alloc(5_000)));
      assert.deepEqual(response, NO_SPACE);
      assert.deepEqual(asked.store.alarms(), [{ member: id, alarm: 'no-space' }]);
    }
  });
});

function unset(totalBytes: number): QuotaOptions {
  return quotaOptions(0, { totalBytes, heapBytes: 4 * GiB });
}

describe('default quota', () => {
  it('the default is 2 GiB, or less on machines with little memory', () => {
    assert.equal(unset(64 * GiB).quotaBytes, 2 * GiB);
    assert.equal(unset(512 * MiB).quotaBytes, 128 * MiB);
    assert.equal(unset(64 * MiB).quotaBytes, 32 * MiB);
    for (const memory of [512 * MiB, GiB, 4 * GiB]) {
      const { quotaBytes, quotaGrownBytes = 0 } = unset(memory);
      assert.ok(quotaBytes < memory / 2 && quotaBytes < quotaGrownBytes && quotaGrownBytes < 0.75 * memory);
    }
  });

  it('an explicitly configured quota overrides the default', () => {
    const memory: MachineMemory = { totalBytes: GiB, heapBytes: 464 * MiB };
    assert.deepEqual(quotaOptions(5 * GiB, memory), {
      quotaBytes: 5 * GiB,
      heapQuotaBytes: 180 * MiB,
      heapQuotaGrownBytes: 300 * MiB,
    });
  });

  it('history is limited to a quarter of the quota or 64 MiB, whichever is smaller', () => {
    assert.equal(historyBytesWithin(2 * GiB), 64 * MiB);
    assert.equal(historyBytesWithin(-1), 64 * MiB);
    assert.equal(historyBytesWithin(160 * MiB), 40 * MiB);
  });
});
