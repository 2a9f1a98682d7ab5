/** The client rejects invalid arguments before it sends anything, and copies valid ones. */

import assert from 'node:assert/strict';
import { after, before, beforeEach, describe, test } from 'node:test';
import { inspect } from 'node:util';
import { SERVICES } from '@quorate/proto';
import { storeOf } from '@quorate/testkit/common/store-of';
import type { Txn } from '../src/index.js';
import { Client, op, when } from '../src/index.js';
import { answeringServer, type FakeServer } from './fake-server.js';

/** An API object as plain JavaScript sees it: every method accepts any arguments. */
type Loose = Readonly<Record<string, (...values: readonly unknown[]) => unknown>>;

type Message = Readonly<Record<string, unknown>>;

/** Returns `value` and all objects nested in it. */
function objectsIn(value: unknown): Message[] {
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return [];
  const within = Object.values(value).flatMap(objectsIn);
  return Array.isArray(value) ? within : [value as Message, ...within];
}

function hexOf(bytes: unknown): string {
  return Buffer.from(bytes as Uint8Array).toString('hex');
}

/**
 * Runs `work` and returns its result. If the result is an async iterable, reads its first item and then closes the
 * iterator.
 */
async function run(work: () => unknown): Promise<unknown> {
  const result = work();
  if (typeof result === 'object' && result !== null && Symbol.asyncIterator in result) {
    const iterator = (result as AsyncIterable<unknown>)[Symbol.asyncIterator]();
    try {
      return await iterator.next();
    } finally {
      await iterator.return?.();
    }
  }
  return await result;
}

describe('arguments', () => {
  let server: FakeServer;
  let client: Client;
  const received: unknown[] = [];
  before(async () => {
    server = await answeringServer((_, request) => {
      received.push(request);
      // A write waits until the watch of its key is created.
      return { created: true };
    });
    client = new Client({ endpoints: [server.endpoint], callTimeoutMs: 2_000 });
  });
  beforeEach(() => {
    received.length = 0;
  });
  after(async () => {
    await client.close();
    await server.stop();
  });

  async function refused(work: () => unknown, message: RegExp): Promise<void> {
    const told = { name: 'StoreError', outcome: 'invalid', message };
    await assert.rejects(run(work), told);
    assert.deepEqual(received, []);
  }

  test('a missing or invalid key, prefix or range is rejected', async () => {
    const kv = storeOf(client).kv as unknown as Loose;
    const user: { readonly id?: string } = {};
    for (const name of ['get', 'delete'] as const) {
      await refused(() => kv[name]?.(user.id), /^key is missing; expected a string or a Uint8Array/);
      await refused(() => kv[name]?.(5), /^key is a number; expected/);
    }
    await refused(() => kv['delete']?.(''), /^key must not be empty/);
    const { deleteRange, range, scan } = {
      deleteRange: (options?: unknown) => kv['deleteRange']?.(options),
      range: (options?: unknown) => kv['range']?.(options),
      scan: (options?: unknown) => kv['scan']?.(options),
    };
    await refused(
      () => deleteRange(),
      /^deleteRange requires "key", "prefix", or a "from"\/"to" range; use \{ prefix: '' \} to select all keys/,
    );
    await refused(() => deleteRange({}), /^deleteRange requires/);
    await refused(() => deleteRange({ previous: true }), /^deleteRange requires/);
    await refused(() => deleteRange('d/'), /^deleteRange expects an options object, not 'd\/'/);
    for (const ask of [deleteRange, range, scan, (options: unknown) => storeOf(client).watch(options as object)]) {
      for (const field of ['key', 'prefix', 'from', 'to']) {
        await refused(() => ask({ [field]: user.id }), new RegExp(`${field} must not be undefined`));
        await refused(() => ask({ [field]: 5 }), new RegExp(`^${field} is a number; expected`));
        await refused(() => ask({ [field]: null }), new RegExp(`^${field} is null; expected`));
      }
      await refused(() => ask({ from: 'a', to: user.id }), /"to" is undefined; omit it to continue to the last key/);
      await refused(() => ask({ from: user.id, to: 'b' }), /"from" is undefined; omit it to start at the first key/);
      await refused(
        () => ask({ key: 'a', prefix: 'b' }),
        /accepts only one of "key", "prefix", or a "from"\/"to" range/,
      );
      await refused(() => ask({ prefx: 'a' }), /has no option 'prefx'; did you mean prefix/);
    }
    const make = { ...op, ...when } as unknown as Loose;
    await refused(() => make['delete']?.(5), /^key is 5; expected/);
    await refused(() => make['delete']?.({}), /^delete requires "key"/);
    await refused(() => make['delete']?.({ prefix: user.id }), /must not be undefined/);
    await refused(() => make['value']?.({}, '=', 'x'), /^a condition requires "key"/);
    await refused(() => make['absent']?.(user.id), /^key is missing/);
    await refused(() => make['exists']?.({ prefix: 'a' }), /^key is \[Object\]/);
    await refused(() => make['range']?.({ prefix: user.id }), /must not be undefined/);
  });

  test('a request selects all keys if its prefix or start key is empty', async () => {
    await storeOf(client).kv.range();
    await storeOf(client).kv.range({ limit: 5 });
    await storeOf(client).kv.scan({ keysOnly: true }).next();
    await storeOf(client).kv.deleteRange({ prefix: '' });
    await storeOf(client).kv.deleteRange({ from: '' });
    await storeOf(client)
      .kv.txn()
      .when(when.version({ prefix: '' }, '=', 1))
      .do(op.range({}), op.range({ prefix: '' }))
      .otherwise(op.delete({ prefix: '' }))
      .commit();
    const ranges = objectsIn(received).flatMap(({ key, rangeEnd }) =>
      key === undefined ? [] : [`${hexOf(key)}-${hexOf(rangeEnd)}`],
    );
    assert.deepEqual(
      ranges,
      Array.from({ length: 9 }, () => '00-00'),
    );
  });

  test('invalid comparison operators and invalid value types are rejected', async () => {
    const kv = storeOf(client).kv as unknown as Loose;
    const make = { ...op, ...when } as unknown as Loose;
    const values = [
      5,
      true,
      undefined,
      null,
      { x: 1 },
      [1],
      new ArrayBuffer(2),
      new Uint16Array(2),
      new Map(),
      () => 1,
    ];
    for (const value of values) {
      const told = /^value is .*; expected a string or a Uint8Array/;
      await refused(() => kv['put']?.('a', value), told);
      await refused(() => kv['create']?.('a', value), told);
      await refused(() => kv['compareAndSet']?.('a', 0, value), told);
      await refused(() => make['put']?.('a', value), told);
      await refused(() => make['value']?.('a', '=', value), told);
    }
    for (const comparison of ['!==', '===', '==', '>=', '<=', '<>', '', 'EQUAL', undefined, 1]) {
      for (const target of ['value', 'version', 'createRevision', 'modRevision', 'lease']) {
        const value = { value: 'x', lease: 5n }[target] ?? 5;
        await refused(() => make[target]?.('a', comparison, value), /^comparison is .*; expected one of: =, !=, <, >/);
      }
    }
    await refused(() => kv['compareAndSet']?.('a', undefined, 'x'), /^expectedModRevision is missing/);
    await refused(() => make['modRevision']?.('a', '=', undefined), /^modRevision is missing/);
    await refused(() => make['lease']?.('a', '=', 5), /^lease is 5; expected a 64-bit bigint/);
  });

  test('buffer arguments are copied, so later changes to them have no effect', async () => {
    const key = Buffer.from('key');
    const value = Buffer.from('value');
    const range = { key, rangeEnd: Buffer.from('kez') };
    const txn = storeOf(client)
      .kv.txn()
      .when(when.value(key, '=', value), when.version({ from: key, to: range.rangeEnd }, '=', 1))
      .do(op.put(key, value), op.get(key), op.delete(key), op.range({ prefix: key }))
      .otherwise(op.txn([when.absent(key)], [op.put(key, value)]));
    const watch = storeOf(client).watch({ key }).batches();
    const scan = storeOf(client).kv.scan({ prefix: key });
    const put = storeOf(client).kv.put(key, value);
    for (const buffer of [key, value, range.rangeEnd]) buffer.fill('*');
    await Promise.all([put, txn.commit(), scan.next(), watch.next()]);
    await watch.return();
    const sent = objectsIn(received).flatMap((one) =>
      Object.values(one).filter((bytes) => bytes instanceof Uint8Array),
    );
    const texts = new Set(sent.map((bytes) => Buffer.from(bytes).toString()));
    assert.deepEqual([...texts].toSorted(), ['', 'key', 'kez', 'value']);
  });

  test('every public function rejects arguments and options of the wrong type before sending anything', async () => {
    const store = storeOf(client);
    const names = new Set<string>();
    for (const [owner, functions] of Object.entries(publicFunctions())) {
      for (const [name, valid] of Object.entries(functions)) {
        names.add(`${owner}.${name}`);
        const target =
          { client, store, kv: store.kv, leases: store.leases, op, when }[owner] ??
          (client as unknown as Readonly<Record<string, unknown>>)[owner];
        const call = (values: readonly unknown[]): unknown => (target as Loose)[name]?.(...values);
        for (const index of valid.keys()) {
          for (const value of WRONG) {
            const values = valid.with(index, value);
            await refused(() => call(values), /./).catch((error: unknown) => {
              throw new Error(`${owner}.${name}: argument ${index} as ${inspect(value)}`, { cause: error });
            });
          }
        }
      }
    }
    const owners = {
      client,
      kv: storeOf(client).kv,
      leases: storeOf(client).leases,
      cluster: client.cluster,
      maintenance: client.maintenance,
    };
    const all = Object.entries(owners).flatMap(([owner, object]) =>
      Object.getOwnPropertyNames(Object.getPrototypeOf(object)).map((name) => `${owner}.${name}`),
    );
    const made = [...Object.keys(op).map((name) => `op.${name}`), ...Object.keys(when).map((name) => `when.${name}`)];
    // Leases.unused() is internal.
    const withoutArguments = ['client.close', 'kv.txn', 'leases.unused'];
    const missing = [...all, ...made].filter((name) => !names.has(name) && !name.endsWith('.constructor'));
    assert.deepEqual(missing.toSorted(), withoutArguments.toSorted());
  });

  test('option errors suggest the closest valid name and never reveal secrets', async () => {
    const kv = storeOf(client).kv as unknown as Loose;
    await refused(() => kv['put']?.('a', 'b', { leese: 5n }), /^put has no option 'leese'; did you mean lease\?$/);
    for (const put of [kv['put'], kv['create'], op.put as unknown as Loose['put']]) {
      await refused(
        () => put?.call(kv, 'a', 'b', { lease: 5n, ttlMs: 5 }),
        /^a put accepts ttlMs or a lease, not both$/,
      );
      await refused(
        () => put?.call(kv, 'a', 'b', { lease: 5n, keepLease: true }),
        /^a put accepts lease or keepLease, not both$/,
      );
    }
    await refused(() => kv['put']?.('a', 'b', { ttl: 5n }), /^put has no option 'ttl'; allowed: deadlineMs, signal/);
    await refused(() => kv['get']?.('a', { consistency: 'serialisable' }), /did you mean serializable\?$/);
    await refused(
      () => kv['get']?.('a', { signal: new AbortController() }),
      /^signal is AbortController {}; expected an AbortSignal/,
    );
    const range = SERVICES['etcdserverpb.KV'].Range;
    const call = client as unknown as Loose;
    await refused(
      () => call['call']?.(range, {}, { endpoint: 'nowhere' }),
      /^endpoint is invalid; expected \[http:\/\/\]host:port/,
    );
    await refused(
      () => call['call']?.(range, {}, { metadata: { token: 's\u00e9cret' } }),
      /^metadata.token must contain only printable ASCII characters$/,
    );
    await refused(
      () => call['call']?.(range, { key: 'a' }),
      /^request.key is 'a'; expected a Uint8Array, such as Buffer.from/,
    );
    await refused(() => call['call']?.(range, { range_end: Buffer.of(0) }), /'range_end'; did you mean rangeEnd\?$/);
    await refused(
      () => call['call']?.(range, { sortOrder: 'DESC' }),
      /^request.sortOrder is 'DESC'; expected one of: NONE, ASCEND, DESCEND/,
    );
    await refused(
      () => call['call']?.(SERVICES['etcdserverpb.Watch'].Watch, {}),
      /Watch is a duplex method; call accepts only/,
    );
  });

  test('a transaction rejects malformed operations and conditions', async () => {
    const { kv } = storeOf(client);
    const commit = (step: string, given: unknown): unknown =>
      ((kv.txn() as unknown as Loose)[step]?.(given) as Txn | undefined)?.commit();
    await refused(
      () => commit('do', [op.get('a')]),
      /^an operation is \[Array\]; expected an operation created with `op`/,
    );
    await refused(() => commit('do', Promise.resolve()), /expected an operation, not a promise/);
    await refused(() => commit('do', { requestPut: { key: 'a' } }), /success\[0\].requestPut.key is 'a'/);
    await refused(() => commit('otherwise', undefined), /^an operation is missing/);
    await refused(() => commit('when', {}), /expected a condition created with `when`/);
    await refused(() => commit('when', [when.absent('a')]), /^a condition is \[Array\]/);
    const nested = { requestTxn: { success: [] as unknown[] } };
    nested.requestTxn.success.push(nested);
    await refused(() => client.call(SERVICES['etcdserverpb.KV'].Txn, nested.requestTxn as object), /nested deeper/);
  });
});

/** Values that no public function accepts for any argument. */
const WRONG: readonly unknown[] = [Symbol('s'), Number.NaN, null, () => 1, [[]], { nonsense: 1 }];

type Functions = Readonly<Record<string, readonly unknown[]>>;

/** Returns valid arguments, including options, for each public function. */
function publicFunctions(): Readonly<Record<string, Functions>> {
  const { Range } = SERVICES['etcdserverpb.KV'];
  const id = 5n;
  const urls = ['http://127.0.0.1:1'];
  const makers = Object.fromEntries(
    Object.entries({ value: 'x', version: 1, createRevision: 1, modRevision: 1, lease: id }).map(([name, value]) => [
      name,
      ['a', '=', value],
    ]),
  );
  return {
    client: {
      call: [Range, { key: Buffer.of(1) }, {}],
      stream: [SERVICES['etcdserverpb.Watch'].Watch, {}],
    },
    store: { watch: [{}] },
    kv: {
      get: ['a', {}],
      range: [{}],
      scan: [{}],
      put: ['a', 'b', {}],
      create: ['a', 'b', {}],
      compareAndSet: ['a', 1, 'b', {}],
      delete: ['a', {}],
      deleteRange: [{ key: 'a' }],
      compact: [1, {}],
      getMany: [['a'], {}],
      increment: ['a', {}],
      append: ['a', 'b', {}],
      merge: ['a'],
      expire: ['a', 1_000, {}],
      ttl: ['a', {}],
    },
    leases: { grant: [5, {}], revoke: [id, {}], timeToLive: [id, {}], list: [{}], keepAliveOnce: [id, {}] },
    cluster: { members: [{}], add: [urls, {}], remove: [id, {}], update: [id, urls, {}], promote: [id, {}] },
    maintenance: {
      status: [{}],
      snapshotPieces: [{}],
      snapshot: [{}],
      hash: [{}],
      alarms: [{}],
      disarm: [{ memberId: id, alarm: 'NOSPACE' }, {}],
      defragment: [{}],
      moveLeader: [id, {}],
    },
    op: {
      get: ['a'],
      range: [{}],
      put: ['a', 'b', {}],
      increment: ['a', 1],
      append: ['a', 'b'],
      // This table lists the arguments that the test replaces with invalid values. merge()'s patch is left out, because
      // any JSON value is a valid patch.
      merge: ['a'],
      delete: ['a', {}],
      txn: [[], [], []],
    },
    when: { ...makers, exists: ['a'], absent: ['a'] },
  };
}
