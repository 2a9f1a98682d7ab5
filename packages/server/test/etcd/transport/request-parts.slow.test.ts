/** Tests the limits on what a request decodes into, and that responses which grow with the store wait for room. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ServiceError } from '@grpc/grpc-js';
import { METHODS_BY_HTTP_PATH, type MessageInit, type RequestOp, SERVICES, type TxnRequest } from '@quorate/proto';
import { assertEtcdError, bytes, call, postJson, type RunningEtcd, runEtcd } from '@quorate/testkit/servers/server';
import type { CallContext, Reply } from '../../../src/etcd/common/service.js';
import { bodyLimitMessage, decodeStringFields } from '../../../src/http-api/json-body.js';

const KV = SERVICES['etcdserverpb.KV'];
const ETCD_TEXT = 'etcdserver: too many operations in txn request';
const TOTAL_TEXT = `${ETCD_TEXT}; allowed: 16384 comparisons and operations, including those in nested transactions`;
const PARTS_TEXT = 'the request is too complex: the limit is 20000 objects and 20000 fields';
const RANGE = { requestRange: { key: bytes('a') } };

const asIs = (buffer: Buffer): Buffer => buffer;
const times = <Item>(count: number, item: Item): Item[] => Array.from({ length: count }, () => item);

/** A transaction whose levels have the given numbers of operations. */
function nested(...widths: readonly number[]): MessageInit<TxnRequest> {
  const [width = 0, ...inner] = widths;
  const operation: MessageInit<RequestOp> = inner.length === 0 ? RANGE : { requestTxn: nested(...inner) };
  return { success: times(width, operation) };
}

/** Sends one message to a method of any kind, and returns the text of the status. */
function statusOf({ client }: RunningEtcd, path: string, message: Buffer): Promise<string> {
  return new Promise((resolve) => {
    client.makeUnaryRequest(path, asIs, asIs, message, (error: ServiceError | null) => resolve(error?.details ?? 'ok'));
  });
}

test('every method rejects a request that has too many fields, even if the fields are unknown', async (t) => {
  const server = await runEtcd(t);
  const unknownField = Buffer.from([0xf8, 0x03, 0]);
  for (const { method } of server.etcd.services) {
    if (method.path === KV.Txn.path) continue;
    assert.equal(await statusOf(server, method.path, Buffer.alloc(3 * 20_001, unknownField)), PARTS_TEXT, method.path);
  }
  const body = JSON.stringify({ key: 'a', unknown: times(20_001, {}) });
  for (const [path, method] of METHODS_BY_HTTP_PATH) {
    if (method.path === KV.Txn.path) continue;
    const response = await fetch(`http://${server.address}${path}`, { method: 'POST', body });
    assert.deepEqual([response.status, (await response.text()).includes(PARTS_TEXT)], [400, true], path);
  }
  assert.deepEqual(
    [decodeStringFields(Buffer.from(body), ['key']), bodyLimitMessage(Buffer.from(body))],
    [undefined, PARTS_TEXT],
  );
  const { Watch } = SERVICES['etcdserverpb.Watch'];
  const filters = Watch.request.encode({ createRequest: { filters: times(20_001, 'NOPUT' as const) } });
  assert.equal(await statusOf(server, Watch.path, Buffer.from(filters)), PARTS_TEXT);
});

test('a transaction is rejected if it has too many operations in total, including nested operations', async (t) => {
  const server = await runEtcd(t);
  const cases: readonly (readonly [MessageInit<TxnRequest>, string])[] = [
    [nested(26, 26, 26), TOTAL_TEXT],
    [nested(42, 42, 42), TOTAL_TEXT],
    [{ compare: times(20_000, {}) }, ETCD_TEXT],
    [{ compare: times(50_000, {}) }, ETCD_TEXT],
    [nested(1, 20_000), ETCD_TEXT],
    [{ success: [{ requestTxn: { success: times(300_000, {}) } }] }, ETCD_TEXT],
  ];
  for (const [request, expected] of cases) {
    assert.equal(await statusOf(server, KV.Txn.path, Buffer.from(KV.Txn.request.encode(request))), expected);
    const { status, body } = await postJson(server, '/v3/kv/txn', KV.Txn.request.toJson(request));
    assert.deepEqual([status, body.message], [400, expected]);
  }
  assert.equal((await call(server, KV.Txn, nested(64, 64))).responses.length, 64);
});

test('a transaction can use the full operation limit when --max-txn-ops is set to its maximum', async (t) => {
  const server = await runEtcd(t, { txnOperationsMax: 16_384 });
  const full = {
    compare: times(16_384, { key: bytes('a') }),
    success: times(16_384, RANGE),
    failure: times(16_384, RANGE),
  };
  assert.equal((await call(server, KV.Txn, full)).responses.length, 16_384);
  assert.equal((await postJson(server, '/v3/kv/txn', KV.Txn.request.toJson(full))).status, 200);
  await assertEtcdError(call(server, KV.Txn, nested(16_385)), 'TooManyOps');
});

test('a transaction is rejected if its decoded operations exceed the memory budget', async (t) => {
  const server = await runEtcd(t, { budget: { bytesMax: 1024 * 1024 } });
  const request = nested(24, 24, 24);
  await assert.rejects(call(server, KV.Txn, request), { code: 8, details: /^too many requests and watches/ });
  assert.equal((await postJson(server, '/v3/kv/txn', KV.Txn.request.toJson(request))).status, 503);
  assert.equal((await call(server, KV.Txn, nested(128))).responses.length, 128);
});

test('a potentially large response is not built until buffer space is available', async (t) => {
  const { etcd } = await runEtcd(t);
  const context = { metadata: () => undefined, requestBytes: 0, onCancel: () => {} } as unknown as CallContext;
  const names = 'LeaseTimeToLive LeaseLeases UserList UserGet RoleList RoleGet MemberList Alarm Leader'.split(' ');
  for (const name of names) {
    const served = etcd.services.find(({ method }) => method.name === name);
    assert.ok(served?.kind === 'unary');
    const first = await new Promise((resolve) => {
      const answered = (): void => resolve('answered');
      const reply: Reply<unknown> = {
        ok: answered,
        fail: answered,
        list: answered,
        whenCapacity: () => resolve('waits'),
      };
      served.handler({ ...(served.method.request.create() as object), keys: true }, context, reply);
    });
    assert.equal(first, 'waits', name);
  }
});

const compare = (count: number) =>
  times(count, { key: bytes('a/'), rangeEnd: bytes('a0'), result: 'GREATER' as const });

test('a transaction is rejected if its ranges cover too many keys', async (t) => {
  const server = await runEtcd(t);
  for (let batch = 0; batch < 80; batch++) {
    const success = Array.from({ length: 100 }, (_, at) => ({ requestPut: { key: bytes(`a/${batch}/${at}`) } }));
    await call(server, KV.Txn, { success });
  }
  assert.equal((await call(server, KV.Txn, { compare: compare(100) })).succeeded, true);
  const inner = { requestTxn: { compare: compare(64) } };
  await assert.rejects(call(server, KV.Txn, { success: [inner, inner] }), /cover too many keys: the limit is 1000000/);
  const refuses = (request: object) => assert.rejects(call(server, KV.Txn, request), /cover too many keys/);
  const range = { key: bytes('a/'), rangeEnd: bytes('a0') };
  await refuses({ compare: times(100, { ...range, target: 'VALUE', value: new Uint8Array(1_000) }) });
  // Comparisons also pass the deleted keys that lie among live ones.
  for (let batch = 0; batch < 80; batch++) {
    const success = Array.from({ length: 98 }, (_, at) => ({
      requestDeleteRange: { key: bytes(`a/${batch}/${at + 2}`) },
    }));
    await call(server, KV.Txn, { success });
  }
  await refuses({ success: times(50, inner) });
});

test('a transaction is rejected if its TAKE_SLOT operations would scan too many keys', async (t) => {
  const server = await runEtcd(t);
  const prefix = `a/${'1'.repeat(100)}`;
  for (let batch = 0; batch < 30; batch++) {
    const success = Array.from({ length: 100 }, (_, at) => ({
      requestPut: { key: bytes(`${prefix}${100 * batch + at}`) },
    }));
    await call(server, KV.Txn, { success });
  }
  const success = Array.from({ length: 100 }, (_, at) => ({
    requestPut: {
      key: bytes(prefix.slice(0, 2 + at)),
      value: bytes('5'),
      change: 'TAKE_SLOT' as const,
      ttlMs: 60_000,
    },
  }));
  await assert.rejects(call(server, KV.Txn, { success }), /cover too many keys/);
});
