/** Tests that large range requests with sorting share one memory budget. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { slicedWork } from '@quorate/member/internal';
import { rangeOf, type StateMachine } from '@quorate/state-machine';
import { SortMemoryLimiter } from '../../../src/etcd/common/sorted-lists.js';

const MILLION = 1_000_000;

/** A fake store that reports `count` keys for every range. */
const storeWith = (count: number): StateMachine =>
  ({ range: () => ({ kind: 'range', count }) }) as unknown as StateMachine;

async function slicesDone(): Promise<void> {
  while (!slicedWork.isIdle) await nextTurn();
}

test('large sorted range requests wait in line for memory without delaying other requests', async () => {
  const lists = new SortMemoryLimiter(2 ** 32);
  const begun: string[] = [];
  const ends: (() => void)[] = [];
  const list = (name: string, keys: number, options: Parameters<typeof rangeOf>[2] = { sortTarget: 'mod' }): void => {
    lists.whenCapacity(storeWith(keys), [rangeOf('a', 'b', options)], (reservation) => {
      begun.push(name);
      ends.push(() => reservation.release());
    });
  };
  list('larger than all memory', 9 * MILLION);
  list('second', 3 * MILLION);
  list('third', 2 * MILLION);
  list('fourth', MILLION);
  list('by key', 9 * MILLION, {});
  list('the newest ten', 9 * MILLION, { sortTarget: 'mod', sortOrder: 'descending', limit: 10 });
  list('short', 10_000);
  assert.deepEqual(begun.splice(0), ['larger than all memory', 'by key', 'the newest ten', 'short']);
  const [first] = ends.splice(0);
  first?.();
  first?.();
  assert.deepEqual(begun, [], 'no list begins inside the call that ends another');
  await slicesDone();
  assert.deepEqual(begun.splice(0), ['second']);
  ends.pop()?.();
  await slicesDone();
  assert.deepEqual(begun, ['third', 'fourth']);
});

test('a transaction whose sorted ranges would not fit into the heap is refused', () => {
  const lists = new SortMemoryLimiter(64 * MILLION);
  let begun = 0;
  const isAccepted = (ranges: number, limit: number): boolean => {
    const operations = Array.from({ length: ranges }, () => rangeOf('a', 'b', { sortTarget: 'mod', limit }));
    return lists.whenCapacity(storeWith(MILLION / 2), operations, () => void begun++);
  };
  assert.deepEqual([isAccepted(3, 0), isAccepted(101, 10_000), begun], [false, false, 0]);
  assert.deepEqual([isAccepted(2, 0), begun], [true, 1]);
});

test('a range request can reserve more memory for sorting if enough memory is free', async () => {
  const lists = new SortMemoryLimiter(64 * MILLION);
  const [first, second] = [lists.reserve(MILLION), lists.reserve(0)];
  assert.deepEqual([first.tryGrow(MILLION), first.tryGrow(MILLION + 1)], [true, false]);
  assert.deepEqual([second.tryGrow(MILLION / 2), second.tryGrow(MILLION / 2 + 1)], [true, false]);
  let begun = 0;
  lists.whenCapacity(storeWith(MILLION), [rangeOf('a', 'b', { sortTarget: 'mod' })], () => void begun++);
  first.release();
  await slicesDone();
  assert.equal(begun, 0);
  second.release();
  await slicesDone();
  assert.equal(begun, 1);
});
