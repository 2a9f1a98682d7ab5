/** Counts the requests of scans and transactions, and those among them that need a quorum. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { MessageInit, RangeRequest } from '@quorate/proto';
import { transact } from '@quorate/recipes/transact/transact';
import type { Backend, RangeResult } from '@quorate/store/backend/backend';
import { BasicStore } from '@quorate/store/basic-store';
import { systemClock } from '@quorate/store/common/clock';
import { StoreError } from '@quorate/store/common/errors';

type Range = MessageInit<RangeRequest>;

/** A member at revision 7, at which each key has its own name as its value. */
class FakeMember {
  readonly requests: string[] = [];
  readonly store: BasicStore;
  source: string | undefined = 'first member';
  nowMs = 0;
  onRange: (range: Range) => void = () => {};

  constructor() {
    const backend: Partial<Backend> = {
      clock: { ...systemClock, nowMs: () => this.nowMs },
      closed: new AbortController().signal,
      readSource: () => this.source,
      range: async (range) => this.#serve([range])[0] as RangeResult,
      txn: async ({ success = [] }) => {
        const found = this.#serve(success.flatMap(({ requestRange }) => requestRange ?? []));
        return { revision: 7, succeeded: true, results: found.map((one) => ({ kind: 'range', ...one })) };
      },
    };
    this.store = new BasicStore(backend as Backend);
  }

  /** Runs a transaction of two reads, and returns its requests after the first. */
  async secondRead(between: () => unknown): Promise<readonly string[]> {
    await transact(this.store, async (tx) => [await tx.get('a'), between(), await tx.get('b')]);
    return this.requests.slice(1);
  }

  #serve(ranges: readonly Range[]): RangeResult[] {
    this.requests.push(`${ranges[0]?.serializable ? 'local' : 'quorum'} ${ranges.length} at ${ranges[0]?.revision}`);
    return ranges.map((range) => {
      this.onRange(range);
      const key = Buffer.from(range.key ?? []);
      const keyValues = [{ key, value: key, createRevision: 2, modRevision: 2, version: 1, lease: 0n }];
      return { revision: 7, keyValues, count: 1, more: this.requests.length < 3 };
    });
  }
}

test('only the first read of a transaction or a scan needs a quorum', async () => {
  const member = new FakeMember();
  const expected = ['quorum 1 at 0', 'local 1 at 7', 'local 1 at 7'];
  await transact(member.store, async (tx) => [await tx.get('a'), await tx.range({ prefix: 'b' }), await tx.get('c')]);
  assert.deepEqual(member.requests.splice(0), expected);
  for await (const { version } of member.store.kv.scan({ prefix: 'a' })) assert.equal(version, 1);
  assert.deepEqual(member.requests, expected);
});

test('parallel reads are batched into requests of at most 128 operations', async () => {
  const { store, requests } = new FakeMember();
  const keys = Array.from({ length: 130 }, (_, at) => `key ${at}`);
  const [range, ...found] = await transact(store, (tx) =>
    Promise.all([tx.range({ prefix: 'p' }), ...keys.map((key) => tx.get(key))]),
  );
  assert.deepEqual(
    [...range.keyValues, ...found].map((one) => String(one?.value)),
    ['p', ...keys],
  );
  assert.deepEqual(requests, ['quorum 128 at 0', 'local 3 at 7']);
});

test('a denied read does not fail other reads in its batch', async () => {
  const member = new FakeMember();
  member.onRange = ({ key }) => {
    if (key?.length === 'secret'.length) throw new StoreError('permission-denied', 'rejected', 'permission denied');
  };
  const settled = await transact(member.store, (tx) => Promise.allSettled([tx.get('secret'), tx.get('a')]));
  assert.deepEqual(
    settled.map(({ status }) => status),
    ['rejected', 'fulfilled'],
  );
});

test("a transaction's second read is retried with a quorum if a different member served it", async () => {
  const member = new FakeMember();
  assert.deepEqual(await member.secondRead(() => (member.source = 'second member')), ['local 1 at 7', 'quorum 1 at 7']);
});

for (const code of ['future-revision', 'permission-denied'] as const) {
  test(`a transaction's second read is retried with a quorum after a ${code} error`, async () => {
    const member = new FakeMember();
    member.onRange = ({ serializable }) => {
      if (serializable) throw new StoreError(code, 'rejected', 'the member lags');
    };
    assert.deepEqual(await member.secondRead(() => {}), ['local 1 at 7', 'quorum 1 at 7']);
  });
}

test('a transaction repeats its quorum read after one second, or if the server does not identify itself', async () => {
  const [slow, etcd] = [new FakeMember(), new FakeMember()];
  assert.deepEqual(await slow.secondRead(() => (slow.nowMs += 1_000)), ['quorum 1 at 7']);
  etcd.source = undefined;
  assert.deepEqual(await etcd.secondRead(() => {}), ['quorum 1 at 7']);
});
