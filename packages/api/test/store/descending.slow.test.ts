/** Compares descending ranges with etcd's, over a tree of several levels with large deletions. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Operation, op } from '@quorate/api';
import { QUORATE_ETCD, skipWithoutEtcd } from '@quorate/testkit';
import * as fc from 'fast-check';
import { openClients } from '../stores.js';

const KEYS = 8_000;
const name = (at: number): string => `k${10_000 + at}`;

test('descending range reads return the same results as etcd', {
  skip: skipWithoutEtcd(),
}, async (t) => {
  const both = await Promise.all([openClients(['etcd']), openClients(QUORATE_ETCD)]);
  t.after(() => Promise.all(both.map((one) => one.close())));
  let latest = 0;
  const write = async (operations: readonly Operation[]): Promise<void> => {
    for (const { store } of both) {
      latest = (
        await store
          .txn()
          .do(...operations)
          .commit()
      ).revision;
    }
  };
  const fill = (from: number) => write(Array.from({ length: 125 }, (_, at) => op.put(name(from + at), `${latest}`)));
  for (let from = 0; from < KEYS; from += 125) await fill(from);
  const draw = fc.tuple(fc.nat(KEYS), fc.nat(KEYS), fc.constantFrom(0, 1, 20, 300), fc.nat(20));
  for (const [round, [from, length, limit, age]] of fc
    .sample(draw, { seed: 7, numRuns: 90, unbiased: true })
    .entries()) {
    if (round % 15 === 14) await write([op.delete({ from: name(from), to: name(from + (length >> 1)) })]);
    else if (round % 5 === 0) await fill(length);
    const selection = round % 4 === 0 ? { from: 'k' } : { from: name(from >> 1), to: name(from + length) };
    const read = { ...selection, limit, descending: true, revision: age > 10 ? 0 : latest - age };
    // The second page gets its count from the first.
    let after: Buffer | undefined;
    for (let page = 0; page < 2; page++) {
      const options = { ...read, after };
      const [theirs, ours] = await Promise.all(both.map(({ store }) => store.kv.range(options)));
      assert.deepEqual(ours, theirs, JSON.stringify(options));
      after = ours?.keyValues.at(-1)?.key;
    }
  }
});
