/** Tests that a refusal for lack of room passes, has had no effect, and concerns one member. */

import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { Client, type ClientOptions } from '@quorate/client';
import { SERVICES } from '@quorate/proto';
import { storeOf } from '@quorate/testkit/common/store-of';
import { PASSWORD, setUpAuth } from '@quorate/testkit/servers/auth-server';
import { type RunningEtcd, runEtcd, until } from '@quorate/testkit/servers/server';
import { budgetForHeap } from '../../src/budget/budget.js';

function clientOf(t: TestContext, servers: readonly RunningEtcd[], options: Partial<ClientOptions> = {}): Client {
  const client = new Client({ endpoints: servers.map(({ address }) => address), backoffMs: 1, ...options });
  t.after(() => client.close());
  return client;
}

test('requests that are retried because the memory budget is full are applied only once', async (t) => {
  const server = await runEtcd(t);
  const { memory } = server.budget;
  const { limit } = memory;
  const client = clientOf(t, [server]);
  const lease = await storeOf(client).leases.grant(60);
  const calls = [
    () => storeOf(client).kv.put('a', '1'),
    () => storeOf(client).leases.keepAliveOnce(lease.id),
    () => storeOf(client).watch({ key: 'a' }).batches().next(),
  ];
  for (const call of calls) {
    Object.assign(memory, { limit: 0, refusals: 0 });
    await Promise.all([call(), until(() => memory.refusals > 2).then(() => (memory.limit = limit))]);
  }
  assert.equal((await storeOf(client).kv.get('a'))?.version, 1);
});

test('a write fails with an "unavailable" error if the memory budget stays full', async (t) => {
  const server = await runEtcd(t);
  server.budget.memory.limit = 0;
  const { kv } = storeOf(clientOf(t, [server], { backoffMs: 60_000, backoffMaxMs: 60_000 }));
  await assert.rejects(kv.put('a', '1'), { kind: 'unavailable', code: 'busy', message: /^too many requests and/ });
});

test('a client fails over when a member has reached its connection limit', async (t) => {
  const [full, free] = [await runEtcd(t), await runEtcd(t)];
  full.budget.connections.limit = 0;
  await storeOf(clientOf(t, [full, free])).kv.put('a', '1');
  assert.equal((await free.member.kv.get('a'))?.version, 1);
});

test('a stream ends with UNAVAILABLE when its only watch is evicted', async (t) => {
  const server = await runEtcd(t, { budget: { bytesMax: 100_000 } });
  const { reader, writer } = await setUpAuth(server);
  const watch = async (token: string, keyBytes: number) => {
    const stream = await clientOf(t, [server]).stream(SERVICES['etcdserverpb.Watch'].Watch, { metadata: { token } });
    await stream.send({ createRequest: { key: Buffer.from('shared'.padEnd(keyBytes, 'k')) } });
    await stream.next();
    return stream;
  };
  const large = await watch(reader, 25_000);
  await assert.rejects(watch(reader, 20_000), { grpcName: 'UNAVAILABLE', refusal: 'NoRoom' });
  await watch(writer, 16_000);
  await assert.rejects(large.next(), { grpcName: 'UNAVAILABLE', refusal: 'NoRoom' });
});

test('a 256 MiB heap supports 3,000 connections and 10,000 watches for one user', async (t) => {
  // V8 adds its young generation to the heap's limit.
  const bytesMax = budgetForHeap((256 + 48) * 2 ** 20);
  const server = await runEtcd(t, { budget: { bytesMax, connectionsMax: 10_000 } });
  await setUpAuth(server);
  const { memory, connections } = server.budget;
  const client = clientOf(t, [server], { auth: { user: 'reader', password: PASSWORD } });
  const watch = (): Promise<unknown> =>
    storeOf(client)
      .watch({ key: 'shared'.padEnd(50, 'k') })
      .batches()
      .next();
  await watch();
  const first = memory.used;
  await watch();
  assert.ok(first + 10_000 * (memory.used - first) <= memory.limit, `${memory.used - first} bytes for a watch`);
  assert.ok(connections.limit >= 3_000);
});

test('the JSON gateway sets the quorate-refusal header on both validation errors and overload errors', async (t) => {
  const server = await runEtcd(t);
  const codeFor = async (request: object): Promise<string | null> => {
    const response = await fetch(`http://${server.address}/v3/kv/put`, {
      method: 'POST',
      body: JSON.stringify(request),
    });
    await response.text();
    return response.headers.get('quorate-refusal');
  };
  assert.equal(await codeFor({}), 'EmptyKey');
  server.budget.memory.limit = 20_000;
  assert.equal(await codeFor({ key: 'a'.repeat(20_000) }), 'NoRoom');
  server.budget.memory.limit = 0;
  assert.equal(await codeFor({}), 'NoRoom');
});
