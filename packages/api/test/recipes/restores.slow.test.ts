/** Tests that whatever follows keys is current again after a restore, and after a lost permission has come back. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { Store } from '@quorate/api';
import { connect } from '@quorate/client';
import { connect as connectFromBrowser } from '@quorate/client/browser';
import type { MemberExecutor } from '@quorate/member';
import { waitUntil } from '@quorate/testkit';
import { PASSWORD, setUpAuth } from '@quorate/testkit/servers/auth-server';
import { Link } from '@quorate/testkit/servers/link';
import { executorWith, type RunningEtcd, runEtcd } from '@quorate/testkit/servers/server';

function withAnotherId(executor: MemberExecutor): MemberExecutor {
  return executorWith(executor, {
    get header() {
      return { ...executor.header, clusterId: 2 };
    },
  });
}

/**
 * Starts two clusters behind one address, which leads to the first until restore() is called. The second has lower
 * revisions.
 */
async function twoClusters(t: TestContext, executor: (executor: MemberExecutor) => MemberExecutor = withAnotherId) {
  const [first, second] = [await runEtcd(t), await runEtcd(t, { executor })];
  for (let count = 0; count < 50; count += 1) await first.member.kv.put('other', '');
  let target: RunningEtcd = first;
  const link = await Link.to(() => target.address);
  t.after(() => link.close());
  const restore = (): void => {
    target = second;
    link.cut();
  };
  return { address: link.endpoint, restored: second.member.kv, restore };
}

const CLIENTS: Readonly<Record<string, (address: string) => Promise<Store>>> = {
  'the client': (address) => connect({ endpoints: [address] }),
  "the browser's client": async (address) => await connectFromBrowser(`http://${address}`),
};

for (const [name, open] of Object.entries(CLIENTS)) {
  test(`caches and workers keep working after the cluster is restored from a backup (${name})`, async (t) => {
    const { address, restored, restore } = await twoClusters(t);
    await using store = await open(address);
    await store.kv.put('flags/lost', 'old');
    const cache = await store.cache({ prefix: 'flags/' });
    const watch = store.watch({ prefix: 'flags/' }).batches();
    await watch.next();
    const [done, stop] = [[] as unknown[], new AbortController()];
    const working = store.queue('mail').work((job) => void done.push(job.value), { signal: stop.signal });
    await store.queue('mail').add('before', { id: 'same' });
    await waitUntil(async () => (await store.kv.range({ prefix: 'mail/jobs/' })).count === 0, 'the first job is done');
    await store.kv.put('flags/seen', 'old');
    await cache.current();
    await watch.next();

    await restored.put('flags/sale', 'new');
    restore();
    await waitUntil(() => cache.current().then(() => true), 'the client reaches the new cluster');
    assert.deepEqual([...cache.keys()], ['sale']);
    await assert.rejects(watch.next(), { code: 'cluster-changed', message: /mismatch: .* read the keys again/ });
    await store.queue('mail').add('after', { id: 'same' });
    await Promise.race([working, waitUntil(() => done.length === 2, 'the second job is done')]);
    stop.abort();
    await working;
    assert.deepEqual(done, ['before', 'after']);
  });

  test(`a new follow() yields no value of the cluster before a restore (${name})`, async (t) => {
    const { address, restored, restore } = await twoClusters(t);
    await using store = await open(address);
    const text = store.value('text').text({ initial: '' });
    const follow = (): string[] => {
      const seen: string[] = [];
      void (async () => {
        for await (const value of text.follow()) seen.push(value);
      })();
      return seen;
    };
    const earlier = [follow(), follow()];
    for (const value of ['lost 1', 'lost 2', 'lost 3']) {
      await text.put(value);
      await waitUntil(() => earlier.every((seen) => seen.includes(value)), 'the loops have the value');
    }

    await restored.put('text', 'new 1');
    restore();
    await waitUntil(async () => (await text.get()) === 'new 1', 'the client reaches the new cluster');
    const later = follow();
    await waitUntil(() => later.length > 0, 'the loop has begun');
    await restored.put('text', 'new 2');
    await waitUntil(() => later.includes('new 2'), 'the loop has the next value');
    assert.deepEqual(later, ['new 1', 'new 2']);
  });

  test(`a watch fails in a store that was emptied and refilled beyond its revision (${name})`, async (t) => {
    const { address, restored, restore } = await twoClusters(t, (executor) => executor);
    await using store = await open(address);
    const watch = store.watch({ prefix: 'flags/' }).batches();
    await watch.next();

    for (let count = 0; count < 60; count += 1) await restored.put(`flags/${count}`, '');
    restore();
    await assert.rejects(watch.next(), { code: 'cluster-changed' });
  });
}

test('a cache warns when its user loses permission, and resumes when access is restored', async (t) => {
  const server = await runEtcd(t);
  await setUpAuth(server);
  const as = (user: string) => connect({ endpoints: [server.address], auth: { user, password: PASSWORD } });
  await using root = await as('root');
  await using reader = await as('reader');
  const cache = await reader.cache({ prefix: 'shared' });
  await root.kv.put('shared/sale', 'old');
  await waitUntil(() => cache.size === 1, 'the cache follows');
  const warnings = t.mock.method(process, 'emitWarning', () => {});
  await root.client.auth.revokeRole('reader', 'reads');
  await root.kv.put('shared/sale', 'new');
  await waitUntil(() => warnings.mock.callCount() === 1, 'the cache warns');
  assert.match(String(warnings.mock.calls[0]?.arguments[0]), /^the cache of "shared" keeps its old values/);
  await assert.rejects(cache.current(), { kind: 'denied' });
  await root.client.auth.grantRole('reader', 'reads');
  await cache.current();
  assert.equal(String(cache.get('/sale')), 'new');
});

test('a cache loads keys that do not fit into one response, and names a value that never fits', async (t) => {
  const server = await runEtcd(t);
  await using store = await connect({ endpoints: [server.address], messageBytesMax: 100_000 });
  for (let count = 0; count < 50; count += 1) await store.kv.put(`routes/${count}`, 'x'.repeat(10_000));
  const cache = await store.cache({ prefix: 'routes/' });
  await store.kv.delete('routes/0');
  await cache.current();
  assert.equal(cache.size, 49);

  await server.member.kv.put('large/one', 'x'.repeat(200_000));
  await assert.rejects(store.cache({ prefix: 'large/' }), { code: 'answer-too-large', message: /messageBytesMax/ });
});
