/**
 * Tests which calls in a transaction's function cause a warning or are refused. transact-contract.ts has the other
 * mistakes that stop a transaction.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as nextIteration } from 'node:timers/promises';
import { op, type Tx, type Value } from '@quorate/api';
import { type TestStore, testStore } from '@quorate/member/test-store';

type Work = (tx: Tx, store: TestStore, sum: Value<number, number, never>) => Promise<unknown>;

const added = (old: number): number => old + 1;

/**
 * Runs a function several times, and returns the warnings that name one of its keys. Other test files may share this
 * process.
 */
async function warningsOf(work: Work, calls: number = 2): Promise<readonly string[]> {
  const warnings: string[] = [];
  const listener = ({ message }: Error): unknown =>
    /slips\/|transact\(\) again/.test(message) && warnings.push(message);
  await using store = testStore();
  await store.kv.put('slips/hold', '1', { ttlMs: 60_000 });
  await nextIteration();
  process.on('warning', listener);
  try {
    for (let call = 0; call < calls; call++) {
      await store.transact((tx) => work(tx, store, store.value('slips/sum').json({ initial: 0 })));
    }
    await store.clock.advance(10);
  } finally {
    process.off('warning', listener);
  }
  return warnings;
}

const SLIPS: readonly (readonly [RegExp, Work])[] = [
  [/reads slips\/sum outside the transaction/, async (tx, _, sum) => tx.put(sum, await sum.get())],
  [/reads slips\/a outside the transaction/, (_, store) => store.kv.getMany(['slips/a'])],
  [/writes slips\/sum outside the transaction/, (_, __, sum) => sum.put(1, { once: 'id' })],
  [/writes slips\/mails.* outside the transaction/, (_, store) => store.queue('slips/mails').add(1)],
  [/guard: false/, async (tx, _, sum) => tx.put(sum, await tx.get(sum, { guard: false }))],
];

test('each kind of transact() misuse causes one warning', async () => {
  for (const [expected, work] of SLIPS) {
    const warnings = await warningsOf(work);
    assert.equal(warnings.filter((text) => expected.test(text)).length, 1, `${expected}: ${warnings.join('\n')}`);
  }
});

const REFUSED: readonly (readonly [RegExp, Work])[] = [
  [/put would be lost/, (tx, _, sum) => Promise.all([1, 2].map(async () => tx.put(sum, added(await tx.get(sum)))))],
  [/put would be lost/, async (tx, _, sum) => (await tx.getMany([sum, sum])).map((old) => tx.put(sum, old))],
  [/put would be lost/, async (tx, _, sum) => [await tx.get(sum), await tx.get(sum)].map((old) => tx.put(sum, old))],
  [
    /would be lost/,
    (tx, _, sum) =>
      Promise.all([
        tx.update(sum, added),
        tx.get(sum).then(async (old) => tx.put(sum, added(await nextIteration(old)))),
      ]),
  ],
  [
    /put would be lost/,
    (tx, _, sum) => Promise.all([tx.range(), tx.get(sum)].map((read) => read.then(() => tx.put(sum, 1)))),
  ],
  [/put would be lost/, async (tx, _, sum) => [await tx.get(sum), await tx.update(sum, added), tx.put(sum, 1)]],
  [/put would be lost/, async (tx, _, sum) => [await tx.range(), await tx.get(sum), tx.put(sum, 1), tx.put(sum, 2)]],
  [/make it permanent/, async (tx) => (await tx.get('slips/hold')) && tx.put('slips/hold', '2')],
  [/make it permanent/, async (tx) => (await tx.range()).keyValues.map(({ key }) => tx.put(key, '2'))],
  [
    /make it permanent/,
    async (tx, _, sum) => {
      tx.put(sum, 1, { ttlMs: 60_000 });
      tx.put(sum, added(await tx.get(sum)));
    },
  ],
];

test("a put that would lose another put or a key's expiry is refused", async () => {
  for (const [message, work] of REFUSED) await assert.rejects(warningsOf(work), { kind: 'invalid', message });
});

/** Yields each order of the steps' calls. A step's first call reads, and its second puts. */
function* orders(left: readonly number[]): Generator<number[]> {
  if (left.length === 0) yield [];
  for (const step of new Set(left)) {
    for (const rest of orders(left.toSpliced(left.indexOf(step), 1))) yield [step, ...rest];
  }
}

test('no order of steps that each read a key and put it loses a put', async () => {
  await using store = testStore();
  const outcomes = new Set<unknown>();
  for (const order of orders([1, 1, 10, 10, 100, 100])) {
    const sum = store.value(order.join()).json({ initial: 0 });
    const run = async (tx: Tx): Promise<void> => {
      const seen = new Map<number, number>();
      for (const step of order) {
        if (seen.has(step)) tx.put(sum, (seen.get(step) ?? 0) + step);
        else seen.set(step, await tx.get(sum));
      }
    };
    await store.transact(run).catch((error: Error) => assert.match(error.message, /read twice and then put twice/));
    outcomes.add(await sum.get());
  }
  assert.deepEqual(outcomes, new Set([111, 0]));
});

test('a key may be put twice after one read, or with the same object', async () => {
  for (const work of [
    async (tx, _, sum) => [await tx.update(sum, added), await tx.get(sum), tx.put(sum, 1), tx.put(sum, 2)],
    async (tx, store) => {
      const cart = store.value('slips/cart').json<number[]>({ initial: [] });
      const [lines] = await Promise.all([tx.get(cart), tx.get(cart)]);
      for (const line of [1, 2]) {
        lines.push(line);
        tx.put(cart, lines);
      }
    },
  ] satisfies Work[]) {
    assert.deepEqual(await warningsOf(work), []);
  }
});

test('a key may be put twice after a read in pages, and after its expiry was ended', async () => {
  await using store = testStore();
  for (const key of 'abc') await store.kv.put(key, '', { ttlMs: 60_000 });
  await store.transact(async (tx) => {
    for (const after of [undefined, 'a', 'b']) await tx.range({ limit: 1, after });
    for (const key of 'abc') {
      tx.put(key, '1', { keepLease: false });
      tx.put(key, '2');
    }
  });
});

test('a nested transaction causes a warning, even if it only reads', async () => {
  const warnings = await warningsOf((_, store, sum) => store.transact((inner) => inner.get(sum)));
  assert.match(warnings.join(), /transact\(\) again/);
});

test('a correct transaction function causes no warning', async () => {
  const warnings = await warningsOf(async (tx, store, sum) => {
    for (const _ of [1, 2]) tx.put(sum, added(await tx.get(sum)));
    await Promise.all([1, 2, 3].map(() => tx.update(sum, added)));
    await tx.update(store.value('slips/hold').json<number>(), added);
    tx.put('slips/hold', '1', { keepLease: false });
    tx.do(await store.queue('slips/mails').prepare(1));
    await store.another().kv.put('slips/elsewhere', '');
  });
  assert.deepEqual(
    warnings.filter((text) => text.includes('slips/')),
    [],
  );
});

test('work that outlives a transaction or runs concurrently is not treated as part of it', async () => {
  await using store = testStore();
  let open!: () => void;
  const gate = new Promise<void>((resolve) => (open = resolve));
  const { later } = await store.transact(async (tx) => {
    await tx.get('a');
    return { later: gate.then(() => store.kv.increment('a')) };
  });
  const beside = gate.then(() => store.kv.increment('a'));
  await store.transact(async (tx) => {
    await tx.get('a');
    open();
    await Promise.all([later, beside]);
  });
  assert.equal(await store.value('a').json().get(), 2);
});

test('a read that bypasses tx causes a warning even after many correct transactions', async () => {
  let calls = 0;
  const warnings = await warningsOf((tx, _, sum) => (++calls < 120 ? tx.get(sum) : sum.get()), 120);
  assert.match(warnings.join(), /reads slips\/sum/);
});

test('a transaction still commits after a single conflict with its own non-transactional write', async () => {
  await using store = testStore();
  const writers = [store.another(), store];
  for (let call = 0; call <= 120; call++) {
    await store.transact(async (tx) => {
      tx.put('copy', (await tx.get('count'))?.value ?? '');
      if (call === 120) await writers.shift()?.kv.increment('count');
    });
  }
  assert.equal(await store.value('copy').json().get(), 2);
});

test('a transaction is retried after up to two consecutive conflicts with its nested transactions', async () => {
  await using store = testStore();
  const other = store.another();
  const writers = [store, store, other, store, store];
  await store.transact(async (tx) => {
    tx.put('copy', (await tx.get('count'))?.value ?? '');
    await writers.shift()?.transact((inner) => inner.do(op.increment('count')));
  });
  assert.equal(await store.value('copy').json().get(), 5);
});
