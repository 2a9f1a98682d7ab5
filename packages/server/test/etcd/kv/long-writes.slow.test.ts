/** The large response of a write is sent in slices, and equals the response that is built at once. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { DeleteRangeRequest, GRPC_CODES, type MessageInit, SERVICES, TxnRequest } from '@quorate/proto';
import { postponedRangeResponse, type RangeWalk, rangeOf, type StateMachine } from '@quorate/state-machine';
import {
  bytes,
  call,
  postJson,
  type RunningEtcd,
  runEtcd,
  type TestEtcdOptions,
  UNSLICED_WRITE_RESPONSES,
} from '@quorate/testkit/servers/server';
import { SortMemoryLimiter } from '../../../src/etcd/common/sorted-lists.js';
import { PendingListResponse } from '../../../src/etcd/kv/list.js';
import { piecesOf } from '../../../src/etcd/transport/grpc-pieces.js';

const KV = SERVICES['etcdserverpb.KV'];
const KEYS = 3_000;
const ALL = { key: bytes('k'), rangeEnd: bytes('l') };
const DELETION = { ...ALL, prevKv: true };
const TRANSACTION: MessageInit<TxnRequest> = {
  success: [
    { requestPut: { key: bytes('large'), value: bytes('small'), prevKv: true } },
    { requestRange: { ...ALL, limit: KEYS - 1 } },
    { requestRange: { key: bytes('none'), rangeEnd: bytes('nonf') } },
    { requestTxn: {} },
    {
      requestTxn: {
        compare: [{ key: bytes('none'), target: 'VERSION', result: 'GREATER', version: 0 }],
        failure: [
          { requestRange: { ...ALL, sortTarget: 'MOD', sortOrder: 'DESCEND', keysOnly: true } },
          { requestDeleteRange: { key: bytes('k01000'), rangeEnd: bytes('l'), prevKv: true } },
          { requestDeleteRange: { key: bytes('none'), rangeEnd: bytes('nonf'), prevKv: true } },
        ],
      },
    },
    { requestRange: ALL },
    { requestRange: { ...ALL, revision: 2_000 } },
  ],
};

async function filled(t: TestContext, options: TestEtcdOptions = {}): Promise<RunningEtcd> {
  const server = await runEtcd(t, options);
  const { kv } = server.member;
  await Promise.all(Array.from({ length: KEYS }, (_, at) => kv.put(`k${String(at).padStart(5, '0')}`, `${at}`)));
  await kv.put('k02000', Buffer.alloc(100_000, 'x'));
  await kv.put('large', Buffer.alloc(100_000, 'y'));
  return server;
}

const CALLS: Readonly<Record<string, (server: RunningEtcd) => Promise<unknown>>> = {
  'a deletion over gRPC': (server) => call(server, KV.DeleteRange, DELETION),
  'a transaction over gRPC': (server) => call(server, KV.Txn, TRANSACTION),
  'a deletion as JSON': (server) => json(server, '/v3/kv/deleterange', DeleteRangeRequest.toJson(DELETION)),
  'a transaction as JSON': (server) => json(server, '/v3/kv/txn', TxnRequest.toJson(TRANSACTION)),
};

async function json(server: RunningEtcd, path: string, request: unknown): Promise<string> {
  const { status, body } = await postJson(server, path, request);
  assert.equal(status, 200);
  return JSON.stringify(body);
}

function audited({ entries }: RunningEtcd): unknown[] {
  return entries.map((entry) => ({ ...entry, address: '' }));
}

for (const [name, send] of Object.entries(CALLS)) {
  test(`sending the response in chunks does not change its content or the audit entry: ${name}`, async (t) => {
    const [server, reference] = [
      await filled(t, { isAudited: true }),
      await filled(t, { ...UNSLICED_WRITE_RESPONSES, isAudited: true }),
    ];
    const store = server.member.executor.store() as StateMachine;
    const freeze = t.mock.method(store.readers, 'open');
    assert.deepEqual(await send(server), await send(reference));
    assert.ok(freeze.mock.callCount() > 0, 'the response came from a frozen view');
    assert.equal(store.viewCount, 0);
    assert.equal(server.entries.length, 1);
    assert.deepEqual(audited(server), audited(reference));
  });
}

test('the error for an incomplete response says whether the write was applied', () => {
  const response = postponedRangeResponse(1);
  const header = { clusterId: 0n, memberId: 0n, raftTerm: 0, revision: 1 };
  const failureOf = (walk: Partial<RangeWalk>, isWrite: boolean): unknown[] => {
    const walks = new Map([[response, walk as RangeWalk]]);
    const failure = new PendingListResponse(
      header,
      { response, walks },
      new SortMemoryLimiter(64 * 20_000).reserve(0),
      isWrite,
    ).failure();
    return [failure?.code, failure?.message.startsWith('etcdserver: applied, but its answer has ')];
  };
  assert.deepEqual(failureOf({ sortedKeys: 20_000 }, true), [undefined, undefined]);
  assert.deepEqual(failureOf({ sortedKeys: 20_001 }, true), [GRPC_CODES.RESOURCE_EXHAUSTED, true]);
  assert.deepEqual(failureOf({ sortedKeys: 20_001 }, false), [GRPC_CODES.RESOURCE_EXHAUSTED, false]);
  assert.deepEqual(failureOf({ isAborted: true }, true), [GRPC_CODES.RESOURCE_EXHAUSTED, true]);
  assert.deepEqual(failureOf({ isAborted: true }, false), [GRPC_CODES.UNAVAILABLE, false]);
});

test('large values are not copied when a transaction response is sent in chunks', async (t) => {
  const server = await filled(t);
  const store = server.member.executor.store() as StateMachine;
  const answer = store.longQuery({
    kind: 'txn',
    compares: [],
    success: [rangeOf('k', 'l'), rangeOf('large', undefined)],
    failure: [],
  });
  assert.ok('walks' in answer);
  const header = { clusterId: 0n, memberId: 0n, raftTerm: 0, revision: 1 };
  const pieces = piecesOf(new PendingListResponse(header, answer, new SortMemoryLimiter().reserve(0)), new Map());
  const large = pieces.find(({ length }) => length >= 100_000);
  assert.equal((large as Uint8Array).buffer, store.get('large')?.value.buffer);
});
