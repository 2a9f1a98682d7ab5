/** Large ranges are read and sent in slices, so that they do not block other requests. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type MessageInit, RangeRequest, RangeResponse, SERVICES, TxnRequest, TxnResponse } from '@quorate/proto';
import type { StateMachine } from '@quorate/state-machine';
import { assertEtcdError, base64, bytes, call, postJson, runEtcd, text } from '@quorate/testkit/servers/server';

const KV = SERVICES['etcdserverpb.KV'];
const LEASE = SERVICES['etcdserverpb.Lease'];
const KEYS = 12_000;
const LEASE_MAX = 2n ** 63n - 1n;
const NO_HEADER = { clusterId: 0n, memberId: 0n, raftTerm: 0 };

test('a large range is returned in full over gRPC and JSON, without blocking other requests', async (t) => {
  const server = await runEtcd(t);
  const { kv } = server.member;
  await Promise.all(
    Array.from({ length: KEYS }, (_, index) => kv.put(`k${String(index).padStart(5, '0')}`, `${index}`)),
  );
  await call(server, LEASE.LeaseGrant, { ID: LEASE_MAX, TTL: 100 });
  // Cover every kind of result: long values, long keys, an empty value, and a key with a lease.
  await kv.put('k00002', Buffer.alloc(5_000, 'x'));
  await kv.put('k00003', Buffer.alloc(500_000, 'y'));
  await kv.put('k00004', '');
  await kv.put(`k00005${'/long'.repeat(50)}\xff`, 'z');
  await call(server, KV.Put, { key: bytes('k00006'), value: bytes('leased'), lease: LEASE_MAX });
  const { revision } = await kv.put('k00000', 'again');
  await kv.delete('k00001');
  const request = { key: bytes('k'), rangeEnd: bytes('l') };
  const ranges: readonly (readonly [MessageInit<RangeRequest>, (answer: RangeResponse) => void])[] = [
    [request, ({ kvs, count, more }) => assert.deepEqual([kvs.length, count, more], [KEYS, KEYS, false])],
    [
      { ...request, limit: KEYS - 100 },
      ({ kvs, count, more }) => assert.deepEqual([kvs.length, count, more], [KEYS - 100, KEYS, true]),
    ],
    [{ ...request, revision }, ({ kvs, count }) => assert.deepEqual([kvs.length, count], [KEYS + 1, KEYS + 1])],
    [
      { ...request, keysOnly: true },
      ({ kvs }) => assert.ok(kvs.length === KEYS && kvs.every(({ value }) => value.length === 0)),
    ],
    [
      { ...request, sortTarget: 'MOD', sortOrder: 'DESCEND' },
      ({ kvs }) => {
        const revisions = kvs.map(({ modRevision }) => modRevision);
        assert.deepEqual([revisions.length, revisions[0]], [KEYS, revision]);
        assert.deepEqual(
          revisions,
          revisions.toSorted((left, right) => right - left),
        );
      },
    ],
  ];
  const single = new Map<string, unknown>();
  for (const name of ['k00000', 'k00002', 'k00003', 'k00004', 'k00006', 'k11999']) {
    single.set(name, (await call(server, KV.Range, { key: bytes(name) })).kvs[0]);
  }
  const ended: string[] = [];
  const lists = [...ranges, ...ranges].map(async ([range, check]) => {
    const answer = await call(server, KV.Range, range);
    ended.push('list');
    check(answer);
    assert.equal(answer.header?.revision, revision + 1);
    for (const keyValue of answer.kvs) {
      const alone = single.get(text(keyValue.key));
      if (alone !== undefined && range.keysOnly !== true) assert.deepEqual(keyValue, alone);
    }
    if (range.sortTarget !== undefined) return;
    const keys = answer.kvs.map(({ key }) => text(key));
    assert.deepEqual(keys, keys.toSorted());
    const asJson = await postJson(server, '/v3/kv/range', RangeRequest.toJson(range));
    assert.deepEqual(RangeResponse.fromJson(asJson.body), answer);
  });
  await call(server, KV.Range, { key: bytes('k00000') });
  ended.push('single');
  assert.deepEqual(ended, ['single']);
  await Promise.all(lists);
  await assertEtcdError(call(server, KV.Range, { ...request, revision: 1e6 }), 'FutureRevision');
  const txn = {
    success: [{ requestRange: { ...request, keysOnly: true } }, { requestRange: { key: bytes('none') } }],
    failure: [{ requestRange: { ...request, limit: 2_000, revision } }],
  };
  for (const compare of [[], [{ key: bytes('none'), target: 'CREATE', result: 'GREATER' }]] as const) {
    const taken = compare.length === 0 ? txn.success : txn.failure;
    const answer = await call(server, KV.Txn, { ...txn, compare });
    const expected = await Promise.all(taken.map(({ requestRange }) => call(server, KV.Range, requestRange)));
    assert.deepEqual(
      answer.responses.map(({ responseRange }) => responseRange),
      expected.map((range) => ({ ...range, header: { ...NO_HEADER, revision: revision + 1 } })),
    );
    const asJson = await postJson(server, '/v3/kv/txn', TxnRequest.toJson({ ...txn, compare }));
    assert.deepEqual(TxnResponse.fromJson(asJson.body), answer);
  }
  await assertEtcdError(
    call(server, KV.Txn, { success: [{ requestRange: { ...request, revision: 1e6 } }] }),
    'FutureRevision',
  );
  const nothing = { key: base64('k'), range_end: base64('l'), min_create_revision: 1e6 };
  const { body } = await postJson(server, '/v3/kv/range', nothing);
  assert.deepEqual([body.kvs, body.count], [undefined, String(KEYS)]);
  assert.equal((server.member.executor.store() as StateMachine).viewCount, 0);
});

test('binary keys of any length are preserved in both small and large range responses', async (t) => {
  const server = await runEtcd(t);
  // The server handles short keys with a loop and longer keys with a native call, so test both kinds of key. The last
  // key is longer than a response chunk.
  const keys = [2, 48, 49, 64, 65, 300, 70_000].map((length) =>
    Buffer.from(Array.from({ length }, (_, at) => (0xfe - at) & 0xff)),
  );
  for (const value of [Buffer.alloc(1), Buffer.alloc(60_000)]) {
    for (const key of keys) await call(server, KV.Put, { key, value });
    const { kvs } = await call(server, KV.Range, { key: Buffer.of(0xfe), rangeEnd: Buffer.of(0xff) });
    assert.deepEqual(
      kvs.map(({ key }) => text(key)),
      keys.map(text),
    );
  }
});

test('range responses are complete at sizes just below and above 256 KiB', async (t) => {
  const server = await runEtcd(t);
  const { kv } = server.member;
  const first = Buffer.alloc(256 * 1024 - 1_000, 'a');
  await kv.put('k1', first);
  for (let length = 780; length <= 1_010; length += 5) {
    const second = Buffer.alloc(length, 'b');
    await kv.put('k2', second);
    const { kvs, count } = await call(server, KV.Range, { key: bytes('k'), rangeEnd: bytes('l') });
    assert.equal(count, 2);
    assert.ok(kvs.length === 2 && Buffer.concat(kvs.map(({ value }) => value)).equals(Buffer.concat([first, second])));
  }
});
