/**
 * Calls the functions of the guide's transactions with equal, empty, negative and repeated input, on a network that
 * loses responses.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { compileFunction } from 'node:vm';
import { op, type Store } from '@quorate/api';
import { type TestStore, testStore } from '@quorate/member/test-store';
import { transformSync } from 'rolldown/utils';
import { z } from 'zod';

const SEED = Number(process.env['TEST_SEED'] ?? 1);
const ACCOUNTS = ['accounts/a', 'accounts/b', 'accounts/c'];
const AMOUNTS = [1, 2, 3, 5, 7, 10, 20, 60, 1_000, 0, -5, 0.1, NaN, Infinity, 2 ** 53, '5', null, undefined];

type Example = (...given: readonly unknown[]) => Promise<unknown>;
type Pick = <Item>(items: readonly Item[]) => Item;

/**
 * Returns a function of an example. The example's code is taken up to its last function, without the lines that set up
 * a store.
 */
function exampleOf(file: string, name: string, store: Store): Example {
  const text = readFileSync(new URL(`../../../../../examples/basics/${file}`, import.meta.url), 'utf8');
  const definitions = text.slice(0, text.lastIndexOf('\n}') + 2).replaceAll(/^(import|await|const store) .*/gm, '');
  const { code } = transformSync('example.ts', definitions);
  return compileFunction(`${code}\nreturn ${name};`, ['store', 'op', 'z'])(store, op, z) as Example;
}

/** Makes 60 concurrent calls from two processes, and returns the store. Each account begins with 100. */
async function afterCalls(file: string, name: string, draw: (pick: Pick) => readonly unknown[]): Promise<TestStore> {
  const store = testStore({ seed: SEED });
  for (const account of ACCOUNTS) await store.kv.put(account, '100');
  const pick: Pick = (items) => items[Math.floor(store.random() * items.length)] as never;
  const processes = [1, 2].map(() => store.another({ delayMs: 5, losses: 0.02 }));
  const examples = processes.map((one) => exampleOf(file, name, one));
  const calls = await Promise.allSettled(Array.from({ length: 60 }, () => pick(examples)(...draw(pick))));
  assert.ok(calls.some(({ status }) => status === 'fulfilled'));
  await Promise.all(processes.map((one) => one.close()));
  return store;
}

async function valuesIn(store: Store, prefix: string): Promise<string[]> {
  return (await store.kv.range({ prefix })).keyValues.map(({ value }) => String(value));
}

async function totalOf(store: Store, prefix: string): Promise<number> {
  const values = await valuesIn(store, prefix);
  for (const value of values) assert.match(value, /^\d+$/);
  return values.reduce((sum, value) => sum + Number(value), 0);
}

test('transfers preserve the total balance and never overdraw an account', async () => {
  const accounts = [...ACCOUNTS, ...ACCOUNTS, 'accounts/new', ''];
  await using store = await afterCalls('transfer.mjs', 'transfer', (pick) => [
    pick(accounts),
    pick(accounts),
    pick(AMOUNTS),
  ]);
  assert.equal(await totalOf(store, 'accounts/'), 300);
});

test('checkouts charge exactly the price of the items sold', async () => {
  const items = AMOUNTS.map((price) => ({ name: price, price }));
  await using store = await afterCalls('checkout.mjs', 'checkout', (pick) => {
    const [one, other] = [pick(items), pick(items)];
    return [pick([...ACCOUNTS, 'accounts/new', '']), pick([[], [one], [one, one], [one, other, one]])];
  });
  const { keyValues: sold } = await store.kv.range({ prefix: 'sold/' });
  const cost = sold.reduce((sum, { key, value }) => sum + Number(key.subarray('sold/'.length)) * Number(value), 0);
  assert.deepEqual([await totalOf(store, 'revenue'), await totalOf(store, 'accounts/')], [cost, 300 - cost]);
});

test('the orders example keeps its indexes and email queue consistent with the stored orders', async () => {
  await using store = await afterCalls('orders.mts', 'place', (pick) => [
    { customer: pick(['ada', 'ada/0', 'bob', '']), payment: pick([...'abcdefghijklmnop'.split(''), '', -1, null]) },
  ]);
  const ids = (await store.kv.range({ prefix: 'orders/' })).keyValues.map(({ key }) => String(key).slice(-8));
  for (const index of ['by-payment/', 'by-customer/']) assert.deepEqual((await valuesIn(store, index)).toSorted(), ids);
  assert.equal(await totalOf(store, 'last-order'), ids.length);
  assert.equal((await store.queue('mails').counts()).waiting, ids.length);
});
