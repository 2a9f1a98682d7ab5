/** The lease keeper that every store has, over lease calls and a clock that the test controls. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type GrantedLease, LeaseKeeper } from '@quorate/api';
import { type MovableClock, testStore } from '@quorate/member/test-store';

const grant = (ttlSeconds: number) => Promise.resolve({ id: 1n, ttlSeconds });
const TTL_SECONDS = 30;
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
