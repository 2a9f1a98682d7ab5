/** Tests that update() never gives an item of a list the unknown fields of another item. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { z } from 'zod';
import { bothWays, decrypt, encrypt, euros, n, random, secret, updated } from './setup.js';

const byMail = <Item extends { mail: string }>(all: Item[]): Item[] =>
  all.toSorted((a, b) => a.mail.localeCompare(b.mail));
const reverse = <Item>(all: Item[]): Item[] => all.toReversed();
const Member = z.object({ mail: z.string().toLowerCase(), role: z.string().default('user') });
const Members = z.array(Member).transform(byMail);
const [ann, bob, eve] = ['ann', 'bob', 'eve'].map((mail) => ({ mail, role: 'user' }));

test('a new item that the schema normalises and sorts takes no fields from the others', async () => {
  const old = [
    { ...bob, canPay: true },
    { ...eve, canPay: false },
  ];
  assert.deepEqual(await updated(Members, old, (all) => [...all, { mail: 'Ann' }]), [ann, ...old]);
  const two = await updated(Members, old, (all) => [{ mail: 'Zoe' }, ...all, { mail: 'Ann' }]);
  assert.deepEqual(two, [ann, ...old, { mail: 'zoe', role: 'user' }]);
});

test('the items of a capped list keep their own fields', async () => {
  const log = z.array(z.object({ id: random, text: z.string().trim() })).transform((all) => all.slice(-2));
  const old = ['1', '2'].map((id) => ({ id, text: id, by: id }));
  const changed = await updated(log, old, (all) => [...all, { id: '3', text: '3 ' }]);
  assert.deepEqual(changed, [old[1], { id: '3', text: '3' }]);
});

test('a stored item that the schema normalises and sorts keeps its fields, unless two could be confused', async () => {
  const [first, second] = [
    { mail: 'Eve', canPay: false },
    { ...bob, canPay: true },
  ];
  assert.deepEqual(await updated(Members, [first, second], (all) => all.slice(1)), [{ ...first, role: 'user' }]);
  assert.deepEqual(await updated(Members, [first, { ...second, mail: 'Bob' }], (all) => all.slice(1)), [eve]);
});

test('an item is known by a nested field', async () => {
  const list = z.array(z.object({ user: z.object({ n }) }));
  const old = [1, 2].map((one) => ({ user: { n: one, newer: one } }));
  assert.deepEqual(await updated(list, old, (all) => all.toReversed()), old.toReversed());
});

test('items that the schema renumbers do not swap their fields', async () => {
  const list = z.array(z.object({ id: n, at: n })).transform((all) => all.map((item, at) => ({ ...item, at })));
  const old = [0, 1].map((id) => ({ id, at: id, owner: id }));
  const changed = (await updated(list, old, (all) => all.toReversed())) as Partial<(typeof old)[0]>[];
  for (const { id, owner = id } of changed) assert.equal(owner, id);
});

test('a price in euros is not taken for another item in cents', async () => {
  const old = [100, 10_000].map((price) => ({ price, was: price }));
  const prices = bothWays(z.array(z.object({ price: euros })));
  const changed = (await updated(prices, old, (all) => all.toReversed())) as Partial<(typeof old)[0]>[];
  for (const { price, was = price } of changed) assert.equal(was, price);
});

test('encrypted items keep their fields if the schema sorts them, and take no others if encode() moves them', async () => {
  const items = z.array(z.object({ n, mail: secret }));
  const plain = z.array(z.object({ n, mail: z.string() }));
  const old = ['bob', 'eve'].map((mail, at) => ({ n: at, mail: encrypt(mail), owner: mail }));
  const ownersAfter = async (decode: typeof byMail, encode: typeof byMail): Promise<unknown[]> => {
    const schema = bothWays(z.codec(items, plain, { decode, encode }));
    const changed = (await updated(schema, old, (all) => [...all, { n: 2, mail: 'ann' }])) as typeof old;
    return changed.map(({ mail, owner }) => `${decrypt(mail)}: ${owner ?? 'none'}`);
  };
  assert.deepEqual(await ownersAfter(byMail, (all) => all), ['ann: none', 'bob: bob', 'eve: eve']);
  assert.deepEqual(await ownersAfter(reverse, reverse), ['ann: none', 'bob: none', 'eve: none']);
});

test('the work of an update does not multiply the fields of the first item by the items', async (t) => {
  const wide = Object.fromEntries(Array.from({ length: 200 }, (_, at) => [`k${at}`, 0]));
  const old = [wide, ...Array.from({ length: 200 }, () => ({ a: 0 }))];
  const { mock } = t.mock.method(JSON, 'stringify');
  await updated(z.array(z.record(z.string(), z.coerce.date())), old, (all) => [...all, {}]);
  assert.ok(mock.callCount() < 10_000, `${mock.callCount()} texts`);
});

test('items with ids keep their fields, although the schema sorts a list inside each', async () => {
  const roles = z.array(z.string()).transform((all) => all.toSorted());
  const old = [
    { id: 1, roles: ['editor', 'admin'], phone: 'a' },
    { id: 2, roles: ['viewer', 'editor'], phone: 'b' },
  ];
  const added = { id: 3, roles: [] };
  assert.deepEqual(await updated(z.array(z.object({ id: n, roles })), old, (all) => [...all, added]), [...old, added]);
});
