/** The lease keeper that every store has, over lease calls and a clock that the test controls. */
import assert from 'node:assert/strict';
import os from 'node:os';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { type GrantedLease, LeaseKeeper } from '@quorate/api';
import { type MovableClock, testStore } from '@quorate/member/test-store';

const TTL_SECONDS = 30;
const grant = (ttlSeconds: number) => Promise.resolve({ id: 1n, ttlSeconds });

interface Kept {
  readonly clock: MovableClock;
  readonly lease: GrantedLease;
  /** Times of the renewals, in milliseconds. */
  readonly renewals: readonly number[];
}

async function kept(renew: () => Promise<number> = () => Promise.resolve(TTL_SECONDS)): Promise<Kept> {
  const { clock, leases } = testStore();
  const renewals: number[] = [];
  const keeper = new LeaseKeeper(clock, {
    grant,
    revoke: (id) => leases.revoke(id),
    timeToLive: (id) => leases.timeToLive(id),
    list: () => leases.list(),
    keepAliveOnce: () => {
      renewals.push(clock.nowMs());
      return renew();
    },
  });
  return { clock, lease: await keeper.grant(TTL_SECONDS, { id: 0n, keepAlive: true }), renewals };
}

test('a lease that cannot be renewed is reported as lost after 99% of its TTL', async () => {
  const cause = new Error('no leader');
  const { clock, lease, renewals } = await kept(() => Promise.reject(cause));
  await clock.advance(29_699);
  assert.deepEqual([lease.signal.aborted, renewals.slice(0, 3)], [false, [10_000, 11_500, 13_000]]);
  await clock.advance(1);
  assert.throws(() => lease.signal.throwIfAborted(), { code: 'lock-lost', cause });
});

test('resumeKeepAlive() restarts lease renewals only if no renewal has been missed', async () => {
  const { clock, lease, renewals } = await kept();
  lease.stopKeepAlive();
  await clock.advance(9_000);
  assert.deepEqual([lease.resumeKeepAlive(), lease.resumeKeepAlive()], [true, true]);
  await clock.advance(12_000);
  lease.stopKeepAlive();
  await clock.advance(9_000);
  assert.equal(lease.resumeKeepAlive(), false);
  await clock.advance(20_000);
  assert.deepEqual([lease.signal.aborted, renewals], [true, [10_000, 20_000]]);
});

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
