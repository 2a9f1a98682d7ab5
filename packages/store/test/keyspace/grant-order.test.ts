/** Tests the list of leases in grant order when most of the leases end. The remaining leases must stay in order and use little memory. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { GrantOrder } from '../../src/keyspace/grant-order.js';

const infoOf = (number: number, deadlineMs = 0) => ({ lease: BigInt(number), ttlSeconds: 1, deadlineMs });
const lasts = (number: number): boolean => number % 100 === 7;

test('lasting leases pin few slots, and can still be renewed and ended', () => {
  const order = new GrantOrder();
  const numbers = Array.from({ length: 1_000 }, (_, number) => number);
  const granted = numbers.map((number) => ({ number, position: order.push(infoOf(number)) }));
  const before = order.freeze();
  for (const { number, position } of granted) if (!lasts(number)) order.remove(position);
  const [first, ...lasting] = granted.filter(({ number }) => lasts(number));
  assert.ok(first !== undefined);
  order.remove(first.position);
  for (const { number, position } of lasting) {
    assert.ok(position.block.infos.length < 12, `${position.block.infos.length} slots`);
    order.replace(position, infoOf(number, 5));
  }
  order.push(infoOf(1_000));
  assert.deepEqual([...order.freeze()], [...lasting.map(({ number }) => infoOf(number, 5)), infoOf(1_000)]);
  assert.deepEqual(
    [...before],
    numbers.map((number) => infoOf(number)),
  );
});
