/**
 * Offers a key, a lock and a semaphore more calls than they can serve, on the virtual clock. Overload may cost only the
 * surplus.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Store, StoreError } from '@quorate/api';
import { type TestStore, testStore } from '@quorate/member/test-store';
import { pause } from '@quorate/store/common/clock';
import { LocalLocks } from '@quorate/store/contention/local-locks';

const LOAD_MS = 60_000;
const DEADLINE_MS = 10_000;
/** A slow network keeps a key's capacity, and thus the number of calls, small. */
const NETWORK = { seed: 1, delayMs: 80 };
const HOLD = { waitMs: DEADLINE_MS, ttlMs: LOAD_MS };

type Call = (store: Store) => Promise<unknown>;

interface Ending {
  readonly kind: string;
  readonly message: string;
  readonly atMs: number;
  readonly tookMs: number;
}

function count(store: Store, ...keys: readonly string[]): Promise<void> {
  return store.transact(async (tx) => {
    const found = await tx.getMany(keys);
    for (const [at, key] of keys.entries()) tx.put(key, String(Number(found[at]?.value ?? 0) + 1));
  });
}

const CALLS: Readonly<Record<string, Call>> = {
  'transact()': (store) => count(store, 'busy'),
  'update()': (store) =>
    store
      .value('busy')
      .json({ initial: 0 })
      .update((old) => old + 1, { deadlineMs: DEADLINE_MS }),
  'lock()': (store) => store.lock('busy', HOLD, () => pause(store.clock, 200)),
  'semaphore()': (store) => store.semaphore('busy', { ...HOLD, count: 3 }, () => pause(store.clock, 800)),
};

async function endingOf({ clock }: Store, call: Promise<unknown>): Promise<Ending> {
  const begunMs = clock.nowMs();
  const { kind, message } = await call.then(
    () => ({ kind: 'ok', message: '' }),
    (error: StoreError) => error,
  );
  return { kind, message, atMs: clock.nowMs(), tookMs: clock.nowMs() - begunMs };
}

async function settled<Result>({ clock }: TestStore, work: Promise<Result>): Promise<Result> {
  const over = work.then(() => true);
  while (!(await Promise.race([over, clock.advance(1_000)])));
  return await work;
}

/** Starts calls at a steady rate, however many are still running. */
async function offer(stores: readonly Store[], calls: number, forMs: number, call: Call): Promise<Ending[]> {
  const endings: Promise<Ending>[] = [];
  for (let at = 0; at < calls; at++) {
    const store = stores[at % stores.length] as Store;
    endings.push(endingOf(store, call(store)));
    await pause(store.clock, forMs / calls);
  }
  return await Promise.all(endings);
}

/**
 * Runs `load` beside transactions on other keys. Returns the load's result, and the mean time of those transactions.
 */
async function measured<Result>(
  processes: number,
  load: (stores: readonly Store[]) => Promise<Result>,
): Promise<readonly [Result, number]> {
  const first = testStore(NETWORK);
  const stores = Array.from({ length: processes }, () => first.another());
  const quiet = offer(stores, 60, LOAD_MS, (store) => count(store, `quiet/${store.random()}`));
  const [result, others] = await settled(first, Promise.all([load(stores), quiet]));
  await Promise.all([first, ...stores].map((store) => store.close()));
  return [result, others.reduce((sum, { tookMs }) => sum + tookMs, 0) / others.length];
}

/** Returns the number of calls that four callers complete in LOAD_MS, each one after another. */
async function capacityOf(stores: readonly Store[], call: Call): Promise<number> {
  let calls = 0;
  const caller = async (store: Store): Promise<void> => {
    while (store.clock.nowMs() < LOAD_MS) if ((await endingOf(store, call(store))).kind === 'ok') calls += 1;
  };
  await Promise.all([0, 1, 2, 3].map((at) => caller(stores[at % stores.length] as Store)));
  return calls;
}

for (const [name, call] of Object.entries(CALLS)) {
  for (const processes of [1, 4]) {
    test(`${name} sustains its throughput at 3x and 10x overload (processes: ${processes})`, async (t) => {
      const [capacity, usualMs] = await measured(processes, (stores) => capacityOf(stores, call));
      for (const times of [3, 10]) {
        const [endings, othersMs] = await measured(processes, (all) => offer(all, times * capacity, LOAD_MS, call));
        const confirmed = endings.filter(({ kind, atMs }) => kind === 'ok' && atMs <= LOAD_MS);
        const late = confirmed.filter(({ atMs }) => atMs > LOAD_MS / 2).length;
        const unknown = endings.filter(({ kind }) => kind === 'outcome-unknown').length;
        const figures = JSON.stringify({
          times,
          capacity,
          confirmed: confirmed.length,
          late,
          unknown,
          usualMs,
          othersMs,
        });
        t.diagnostic(figures);
        assert.ok(Math.min(confirmed.length, 2 * late) > 0.8 * capacity, figures);
        assert.ok(unknown < endings.length / 100, figures);
        assert.ok(othersMs <= 2 * usualMs, figures);
        for (const { kind, message } of endings) {
          if (kind !== 'ok' && kind !== 'outcome-unknown') assert.match(message, /busy/);
        }
      }
    });
  }
}

test('under sustained overload, excess calls are rejected early and write nothing', async () => {
  await using store = testStore(NETWORK);
  const endings = await settled(
    store,
    offer([store], 600, 30_000, () => count(store, 'busy')),
  );
  const refused = endings.slice(300).filter(({ kind }) => kind === 'conflict');
  assert.ok(refused.filter(({ tookMs }) => tookMs < 800).length > 0.9 * refused.length);
  const ended = (wanted: string): number => endings.filter(({ kind }) => kind === wanted).length;
  const unconfirmed = Number(await store.value('busy').json().get()) - ended('ok');
  assert.ok(ended('outcome-unknown') <= 1, 'only the first caller that runs out of time may be left in doubt');
  assert.ok(unconfirmed >= 0 && unconfirmed <= ended('outcome-unknown'));
});

test('one caller with a short deadline does not cause other calls in a burst to be rejected', async () => {
  await using store = testStore({ seed: 1, delayMs: 20 });
  const burst = offer([store], 225, 1_000, () => count(store, 'busy'));
  const impatient = pause(store.clock, 300).then(() =>
    assert.rejects(store.value('busy').text().update(String, { deadlineMs: 200 }), /keep changing busy/),
  );
  const [endings] = await settled(store, Promise.all([burst, impatient]));
  assert.deepEqual(new Set(endings.map(({ kind }) => kind)), new Set(['ok']));
  assert.ok(endings.some(({ tookMs }) => tookMs > 0.9 * DEADLINE_MS));
});

test('a transaction waiting for a hot key does not block access to the other keys that it uses', async () => {
  await using store = testStore({ seed: 1, delayMs: 20 });
  const payments = Promise.all(Array.from({ length: 100 }, (_, at) => count(store, `accounts/${at}`, 'shop')));
  let next = 0;
  const others = offer([store], 100, 1_000, () => count(store, `accounts/${next++}`));
  const [endings] = await settled(store, Promise.all([others, payments]));
  assert.ok(endings.every(({ kind, tookMs }) => kind === 'ok' && tookMs < 400));
});

test('a transaction that uses two heavily contended keys is not starved', async () => {
  await using store = testStore(NETWORK);
  const loads = ['a', 'b'].map((key) => offer([store], 100, 12_000, () => count(store, key)));
  const both = pause(store.clock, 1_000).then(() => endingOf(store, count(store, 'a', 'b')));
  const [{ kind, tookMs }] = await settled(store, Promise.all([both, ...loads]));
  assert.ok(kind === 'ok' && tookMs < 3_000, `${kind} after ${tookMs} ms`);
});

test('a caller that needs two keys is overtaken by at most eight later callers', async () => {
  await using store = testStore();
  const turns = new LocalLocks();
  const other = turns.join(turns.queueFor(['b'], DEADLINE_MS), ['b'], DEADLINE_MS);
  const order: number[] = [];
  const served = Array.from({ length: 12 }, async (_, at) => {
    const turn = turns.join(turns.queueFor(['a'], DEADLINE_MS), at === 1 ? ['a', 'b'] : ['a'], DEADLINE_MS);
    await turn.acquired;
    order.push(at);
    turn.release();
  });
  await settled(store, Promise.all([...served, pause(store.clock, 100).then(other.release)]));
  assert.deepEqual(order, [0, 2, 3, 4, 5, 6, 7, 8, 9, 1, 10, 11]);
});

test("a long transaction's error names the key or range that keeps changing", async () => {
  await using store = testStore();
  const other = store.another();
  const changes = offer([other], 60, 12_000, () => count(other, 'b', `orders/${other.random()}`));
  const reports = [/keep changing b$/, /keep changing the range from orders\/$/].map((message, at) => {
    const report = store.transact(async (tx) => {
      await (at === 0 ? tx.getMany(['a', 'b', 'c']) : tx.range({ prefix: 'orders/' }));
      await pause(store.clock, 700);
      tx.put('report', '');
    });
    return assert.rejects(report, { kind: 'conflict', message });
  });
  await settled(store, Promise.all([changes, ...reports]));
});

test('one slow lock holder causes no load shedding', async () => {
  await using store = testStore();
  await store.lock('busy');
  const endings = await settled(
    store,
    offer([store], 30, 30_000, () => store.lock('busy', HOLD)),
  );
  assert.ok(endings.every(({ kind, tookMs }) => kind === 'conflict' && tookMs >= DEADLINE_MS));
});

test('a timeout caused by a slow lock holder does not trigger load shedding for later calls', async () => {
  await using store = testStore({ seed: 1 });
  const hold = async (atMs: number, forMs: number): Promise<void> => {
    await pause(store.clock, atMs);
    await store.lock('busy', HOLD, () => pause(store.clock, forMs));
  };
  const missed = assert.rejects(hold(100, 5), { kind: 'conflict' });
  const burst = Array.from({ length: 100 }, () => hold(12_100, 5));
  await settled(store, Promise.all([hold(1, 12_000), missed, hold(5_000, 200), hold(5_000, 200), ...burst]));
});

const TIMED_CALLS: Readonly<Record<string, (store: Store, work: () => Promise<void>) => Promise<unknown>>> = {
  'a lock': (store, work) => store.lock('busy', HOLD, work),
  'a semaphore': (store, work) => store.semaphore('busy', { ...HOLD, count: 3 }, work),
  'a key': (store, work) =>
    store.transact(async (tx) => {
      await tx.get('busy');
      await work();
      tx.put('busy', '');
    }),
};

for (const [name, call] of Object.entries(TIMED_CALLS)) {
  test(`${name} stops rejecting calls as soon as an overload ends`, async () => {
    for (const slowForMs of [20_000, 20_300, 20_600]) {
      await using store = testStore({ seed: 1 });
      const work = (): Promise<void> => pause(store.clock, store.clock.nowMs() < slowForMs ? 900 : 5);
      const overload = offer([store], 200, slowForMs, () => call(store, work));
      const burst = pause(store.clock, slowForMs).then(() => offer([store], 100, 100, () => call(store, work)));
      const [before, after] = await settled(store, Promise.all([overload, burst]));
      assert.ok(before.some(({ kind }) => kind === 'conflict'));
      assert.equal(after.filter(({ kind }) => kind === 'ok').length, 100);
    }
  });
}

/** Starts 60 calls at once. Returns the time that they need, and rejects if one fails. */
async function burstMs(seed: number, call: Call): Promise<number> {
  await using store = testStore({ seed, delayMs: 20 });
  const calls = Promise.all(Array.from({ length: 60 }, () => call(store)));
  return await settled(
    store,
    calls.then(() => store.clock.nowMs()),
  );
}

test('load shedding does not reject calls that can finish just before their deadline', async () => {
  for (const seed of [1, 2, 3]) {
    const within = (deadlineMs: number): Promise<number> =>
      burstMs(seed, (store) => store.value('busy').text({ initial: '' }).update(String, { deadlineMs }));
    const neededMs = await within(LOAD_MS);
    assert.equal(await within(neededMs + 1), neededMs);
  }
});

// The random gaps change a single burst by up to a third, so the test compares the mean of eight.
for (const [accounts, releasedMs] of [
  [10, 2_564],
  [30, 1_199],
] as const) {
  test(`a burst of transfers between ${accounts} accounts ends in time`, async () => {
    let meanMs = 0;
    for (let seed = 1; seed <= 8; seed++) {
      await using store = testStore({ seed, delayMs: 10 });
      let drawn = seed * 7_919;
      const transfers = Array.from({ length: 200 }, () => {
        const keys = new Set<string>();
        while (keys.size < 2) {
          drawn = (drawn * 48_271) % 2_147_483_647;
          keys.add(`k${drawn % accounts}`);
        }
        return count(store, ...keys);
      });
      const { kind, tookMs } = await settled(store, endingOf(store, Promise.all(transfers)));
      assert.equal(kind, 'ok');
      meanMs += tookMs / 8;
    }
    assert.ok(meanMs <= releasedMs, `${meanMs} ms`);
  });
}
