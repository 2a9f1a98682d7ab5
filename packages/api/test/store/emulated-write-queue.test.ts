/** Concurrent updates with `once` compare and swap their key, and must not defeat each other. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { testStore } from '@quorate/member/test-store';
import { BasicStore } from '@quorate/store/basic-store';
import { systemClock } from '@quorate/store/common/clock';
import { StoreError } from '@quorate/store/common/errors';
import { EmulatedWriteQueue } from '@quorate/store/writes/emulated-write-queue';

const CALLS = 200;
const NO_BOUNDS = (): object => ({});

for (const [processes, requestsMax] of [
  [1, 2],
  [3, 10],
] as const) {
  test(`concurrent increments with once from ${processes} stores take at most ${requestsMax} requests each`, async (t) => {
    const first = testStore();
    t.after(() => first.close());
    const stores = Array.from({ length: processes }, () => first.another());
    const spies = stores.map((store) => t.mock.method(BasicStore.backendOf(store), 'txn'));

    const increment = async (_: unknown, at: number) =>
      stores[at % processes]?.kv.increment('n', { once: `call-${at}` });
    const totals = await Promise.all(Array.from({ length: CALLS }, increment));

    assert.equal(new Set(totals).size, CALLS);
    assert.equal(String((await first.kv.get('n'))?.value), String(CALLS));
    const requests = spies.reduce((sum, spy) => sum + spy.mock.callCount(), 0);
    assert.ok(requests <= requestsMax * CALLS, `${requests} requests`);
  });
}

function heldTurn(): { turns: EmulatedWriteQueue; fail: (error: Error) => void } {
  const turns = new EmulatedWriteQueue({ clock: systemClock, random: () => 0 });
  let fail!: (error: Error) => void;
  void turns.run('n', NO_BOUNDS, () => new Promise((_resolve, reject) => (fail = reject))).catch(() => {});
  return { turns, fail };
}

test('a write that is cancelled while it waits for its turn makes no attempt, and lets no other overtake', async () => {
  const { turns, fail } = heldTurn();
  const attempted: string[] = [];
  const stopping = new AbortController();
  const cancelled = turns.run(
    'n',
    () => ({ signal: stopping.signal }),
    async () => attempted.push('cancelled'),
  );
  const last = turns.run('n', NO_BOUNDS, async () => attempted.push('last'));

  stopping.abort();
  await assert.rejects(cancelled, { code: 'cancelled', outcome: 'rejected' });
  await turns.run('another key', NO_BOUNDS, async () => attempted.push('another key'));
  fail(new Error('the first write ends'));
  await last;
  assert.deepEqual(attempted, ['another key', 'last']);
});

test('after a timeout, the waiting writes no longer wait for each other', async () => {
  const { turns, fail } = heldTurn();
  void turns.run('n', NO_BOUNDS, () => new Promise(() => {}));
  const last = turns.run('n', NO_BOUNDS, async () => 'attempted');
  fail(new StoreError('timeout', 'rejected', 'no response'));
  assert.equal(await last, 'attempted');
});
