/** The lease keeper when the date goes on without the clock. These tests wait for the real date. */
import assert from 'node:assert/strict';
import os from 'node:os';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { LeaseKeeper } from '@quorate/api';
import { testStore } from '@quorate/member/test-store';

const grant = (ttlSeconds: number) => Promise.resolve({ id: 1n, ttlSeconds });

for (const isElsewhere of [true, false]) {
  test(`suspending the machine causes a lease to expire only if the store is remote (remote: ${isElsewhere})`, async () => {
    const { clock, leases } = testStore();
    const keeper = new LeaseKeeper(
      clock,
      Object.assign(Object.create(leases), { grant, isElsewhere: () => isElsewhere }),
    );
    const { signal } = await keeper.grant(1, { id: 0n, keepAlive: false });
    // The virtual clock stands still while the date goes on, as the monotonic clock does in a sleep.
    await sleep(1_100);
    assert.equal(signal.aborted, isElsewhere);
  });
}

test('a wall-clock jump does not cause a lease to expire if the system uptime is available', {
  skip: !process.getBuiltinModule,
}, async (t) => {
  const { clock, leases } = testStore();
  const calls = Object.assign(Object.create(leases), { grant, isElsewhere: () => true });
  const hold = () => new LeaseKeeper(clock, calls).grant(1, { id: 0n, keepAlive: false });
  const uptime = t.mock.method(os, 'uptime', (): number => assert.fail('forbidden'));
  const unknown = await hold();
  uptime.mock.mockImplementation(() => 500);
  const known = await hold();
  // Only the date goes on.
  await sleep(1_100);
  assert.deepEqual([unknown.signal.aborted, known.signal.aborted], [true, false]);
});

for (const [event, isElsewhere, uptimeSeconds, timerCount, abortCount] of [
  ['a system suspend', () => true, 3_600, 1, 3],
  ['a wall-clock jump', () => true, 0, 1, 0],
  ['a pause of the virtual clock', undefined, 3_600, 0, 0],
] as const) {
  test(`after ${event}, ${abortCount} of 3 leases are reported as expired`, {
    skip: !process.getBuiltinModule,
  }, async (t) => {
    /** The pending timers of a second or less. */
    const timers = new Set<() => void>();
    const after = (delayMs: number, callback: () => void, isIdle?: boolean) => {
      assert.equal(isIdle, true);
      if (delayMs <= 1_000) timers.add(callback);
      return () => void timers.delete(callback);
    };
    const uptime = t.mock.method(os, 'uptime', () => 0);
    const calls = Object.assign(Object.create(testStore().leases), {
      grant: (ttlSeconds: number, id: bigint) => Promise.resolve({ id, ttlSeconds }),
      revoke: () => Promise.resolve(),
      isElsewhere,
    });
    const keeper = new LeaseKeeper({ nowMs: () => 0, dateMs: Date.now, after }, calls);
    const ids = [1n, 2n, 3n];
    let aborts = 0;
    for (const id of ids) {
      (await keeper.grant(1.05, { id, keepAlive: false })).signal.addEventListener('abort', () => (aborts += 1));
    }
    const fire = (): void => {
      assert.equal(timers.size, timerCount);
      const [callback] = timers;
      timers.clear();
      callback?.();
    };
    fire();
    uptime.mock.mockImplementation(() => uptimeSeconds);
    // The keeper reads the real date, which no mock reaches.
    if (timerCount > 0) await sleep(1_100);
    fire();
    assert.equal(aborts, abortCount);
    for (const id of ids) await keeper.revoke(id, {});
    assert.equal(timers.size, 0);
  });
}
