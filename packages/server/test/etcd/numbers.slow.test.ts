/**
 * Tests requests with integers too large for a JavaScript number to hold exactly. etcd treats them like any other
 * integer.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { nodePlatform } from '@quorate/io/node';
import type { MemberExecutor } from '@quorate/member';
import { type MessageInit, type RangeRequest, SERVICES, type TxnRequest } from '@quorate/proto';
import { decodeCommand, encodeCommand } from '@quorate/state-machine';
import {
  assertEtcdError,
  bytes,
  call,
  executorWith,
  postJson,
  runEtcd,
  until,
  WatchCall,
  yieldEventLoop,
} from '@quorate/testkit/servers/server';

const KV = SERVICES['etcdserverpb.KV'];
const Lease = SERVICES['etcdserverpb.Lease'];
const { Proclaim, Resign } = SERVICES['v3electionpb.Election'];

const A = bytes('a');
/** Numbers from just above Number.MAX_SAFE_INTEGER up to the int64 limit. */
const LARGE = [2 ** 53, 2 ** 60, 2 ** 63];
const HUGE = [...LARGE, ...LARGE.map((number) => -number)];

/** Encodes and decodes each command, as the log of a real cluster does. */
const encoding = (executor: MemberExecutor): MemberExecutor =>
  executorWith(executor, {
    execute: (command, done) =>
      executor.execute(decodeCommand(nodePlatform, encodeCommand(nodePlatform, command)), done),
  });

test('a range request accepts huge limits and revision filters, even inside a write transaction', async (t) => {
  const server = await runEtcd(t, { executor: encoding });
  await call(server, KV.Put, { key: A });
  const cases: [MessageInit<RangeRequest>, number][] = HUGE.flatMap((number): [MessageInit<RangeRequest>, number][] => [
    [{ key: A, limit: number }, 1],
    [{ key: A, limit: number, sortTarget: 'MOD' }, 1],
    [{ key: A, minModRevision: number }, number > 0 ? 0 : 1],
    [{ key: A, maxModRevision: number }, number > 0 ? 1 : 0],
    [{ key: A, minCreateRevision: number }, number > 0 ? 0 : 1],
    [{ key: A, maxCreateRevision: number }, number > 0 ? 1 : 0],
  ]);
  for (const [range, found] of cases) {
    assert.equal((await call(server, KV.Range, range)).kvs.length, found, JSON.stringify(range));
    const both = { success: [{ requestPut: { key: bytes('b') } }, { requestRange: range }] };
    const { responses } = await call(server, KV.Txn, both);
    assert.equal(responses[1]?.responseRange?.kvs.length, found, JSON.stringify(range));
  }
  for (const revision of HUGE) {
    const range = { key: A, revision };
    const both = { success: [{ requestPut: { key: bytes('b') } }, { requestRange: range }] };
    // As in etcd, a range with a negative revision reads the latest data. Inside a transaction, the same range fails as
    // compacted.
    if (revision < 0) assert.equal((await call(server, KV.Range, range)).kvs.length, 1);
    else await assertEtcdError(call(server, KV.Range, range), 'FutureRevision');
    await assertEtcdError(call(server, KV.Txn, both), revision < 0 ? 'Compacted' : 'FutureRevision');
  }
});

test('comparisons with huge numbers return the correct result', async (t) => {
  const server = await runEtcd(t, { executor: encoding });
  await call(server, KV.Put, { key: A });
  for (const number of HUGE) {
    const operands = [
      { target: 'VERSION', version: number },
      { target: 'CREATE', createRevision: number },
      { target: 'MOD', modRevision: number },
    ] as const;
    const results = { EQUAL: false, NOT_EQUAL: true, LESS: number > 0, GREATER: number < 0 } as const;
    for (const operand of operands) {
      for (const [result, holds] of Object.entries(results) as [keyof typeof results, boolean][]) {
        for (const key of [A, bytes('not there')]) {
          const compare = [{ key, result, ...operand }];
          const txn: MessageInit<TxnRequest> = { compare, success: [{ requestPut: { key: bytes('b') } }] };
          assert.equal((await call(server, KV.Txn, txn)).succeeded, holds, `${result} ${operand.target} ${number}`);
        }
      }
    }
  }
});

test('compaction is rejected for a huge positive or negative revision', async (t) => {
  const server = await runEtcd(t, { executor: encoding });
  for (const revision of HUGE) {
    await assertEtcdError(call(server, KV.Compact, { revision }), revision > 0 ? 'FutureRevision' : 'Compacted');
  }
  const { status, body } = await postJson(server, '/v3/kv/compaction', { revision: '9223372036854775807' });
  assert.deepEqual([status, body.code], [400, 11]);
});

test('a watch from a far-future revision is created, but receives no events', async (t) => {
  const server = await runEtcd(t);
  const watching = new WatchCall(server);
  for (const startRevision of LARGE) {
    watching.create({ key: A, startRevision });
    const { created, canceled } = await watching.next();
    assert.deepEqual([created, canceled], [true, false]);
  }
  watching.create({ key: A, startRevision: -(2 ** 63) });
  assert.match((await watching.next()).cancelReason, /has been compacted/);
  await call(server, KV.Put, { key: A });
  await yieldEventLoop();
  assert.equal(watching.received.length, 0);
  watching.stream.cancel();
  await until(() => server.member.metrics().watchers === 0);
});

test('lease and election calls handle extreme 64-bit values correctly', async (t) => {
  const server = await runEtcd(t, { executor: encoding });
  const ID = 2n ** 63n - 1n;
  await assertEtcdError(call(server, Lease.LeaseGrant, { ID, TTL: 2 ** 60 }), 'LeaseTtlTooLarge');
  assert.equal((await call(server, Lease.LeaseGrant, { ID, TTL: -(2 ** 63) })).ID, ID);
  assert.equal((await call(server, Lease.LeaseTimeToLive, { ID, keys: true })).ID, ID);
  await call(server, KV.Put, { key: A, lease: ID });
  const compare = [{ key: A, target: 'LEASE', lease: ID } as const];
  assert.equal((await call(server, KV.Txn, { compare })).succeeded, true);
  const leader = { name: bytes('n'), key: A, rev: 2 ** 60, lease: ID };
  await assertEtcdError(call(server, Proclaim, { leader }), 'ElectionNotLeader');
  await call(server, Resign, { leader });
});
