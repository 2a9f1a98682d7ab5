/** Tests which request carries a small put. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Wire, WireBackend } from '../src/common/wire-backend.js';
import { Client } from '../src/index.js';
import { answeringServer } from './fake-server.js';

test('a small put is a Put request, unless it attaches its key to a given lease', async (t) => {
  const methods: string[] = [];
  const server = await answeringServer((method) => {
    methods.push(method);
    return {};
  });
  const client = new Client({ endpoints: [server.endpoint] });
  t.after(async () => {
    await client.close();
    await server.stop();
  });
  for (const options of [{}, { ttlMs: 1_000 }, { keepLease: true }, { lease: 7n }]) {
    await client.kv.put('a', 'small', options);
  }
  assert.deepEqual(methods, ['Put', 'Put', 'Put', 'Txn']);
});

test('a repeated put does not take a missing pair for a new key, because a member of 0.7.0 cannot tell', async () => {
  const key = Buffer.from('a');
  const call = (
    method: { name: string },
    _request: unknown,
    _options: unknown,
    onSend?: (isInDoubt: boolean) => void,
  ) => {
    onSend?.(true);
    const found = { key, value: Buffer.alloc(0), createRevision: 2 };
    return Promise.resolve({ header: { revision: 5 }, ...(method.name === 'Range' && { kvs: [found] }) });
  };
  const backend = new WireBackend({ takesAnyValue: true, call } as unknown as Wire);
  const success = [{ requestRange: { key, countOnly: true } }, { requestPut: { key } }];
  const { results } = await backend.txn({ compare: [], success, failure: [] }, {});
  assert.deepEqual(results[0], { kind: 'range', keyValues: [], count: 1, more: false });
});
