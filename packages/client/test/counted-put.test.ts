/** Tests which request carries a small put. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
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
