/**
 * Tests that the library's own reads and its leases outlast a narrow link, and that caches read again only from a
 * cluster that has lost its data.
 */
import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import { describe, type TestContext, test } from 'node:test';
import { waitUntil } from '@quorate/testkit';
import { Link } from '@quorate/testkit/servers/link';
import { connect as connectFromBrowser } from '../src/browser/index.js';
import { connect } from '../src/index.js';
import { startServers } from './servers.js';

const LARGE = 'x'.repeat(600_000);

async function behindLinks(t: TestContext, members = 1) {
  const servers = await startServers('quorate', { members });
  const links = await Promise.all(servers.endpoints.map((endpoint) => Link.to(endpoint)));
  const near = await connect(servers.endpoints);
  t.after(() => Promise.all([near.close(), servers.stop(), ...links.map((link) => link.close())]));
  return { servers, near, links, link: links[0] as Link };
}

// These tests mostly wait, for longer than a cache's deadline or a lock's lease, so they overlap.
describe('on a narrow link', { concurrency: 3 }, () => {
  for (const [name, open] of [
    ['the client', connect],
    ["the browser's client", connectFromBrowser],
  ] as const) {
    test(`reads made by ${name} can exceed the default timeout as long as data keeps arriving`, {
      timeout: 120_000,
    }, async (t) => {
      const { near, link } = await behindLinks(t);
      await Promise.all([near.kv.put('a/1', LARGE), near.queue('listed').add(LARGE), near.queue('worked').add(LARGE)]);
      const far = async () => {
        const store = await open({ endpoints: [`http://${link.endpoint}`], callTimeoutMs: 4_000 });
        t.after(() => store.close());
        return store;
      };
      // Each read takes longer than the 10 s of cache(), too.
      link.bytesPerSecond = 55_000;
      const stop = new AbortController();
      const [cache, scanned, listed] = await Promise.all([
        far().then((store) => store.cache({ prefix: 'a/' })),
        far().then((store) => store.kv.scan({ prefix: 'a/' }).next()),
        far().then((store) => store.queue<string>('listed').jobs().next()),
        far().then((store) =>
          store.queue('worked').work(({ value }) => stop.abort(value), { signal: stop.signal, ttlMs: 120_000 }),
        ),
        far().then((store) => assert.rejects(store.kv.get('a/1'), /within 4000 ms|deadline/)),
        far().then((store) =>
          assert.rejects(store.kv.scan({ prefix: 'a/', deadlineMs: 3_000 }).next(), /within 3000 ms|deadline/),
        ),
        far().then((store) => assert.rejects(store.cache({ prefix: 'a/', deadlineMs: 3_000 }), { code: 'timeout' })),
      ]);
      for (const value of [cache.get('1'), scanned.value?.value, listed.value?.value, stop.signal.reason]) {
        assert.ok(String(value) === LARGE);
      }

      const [store, bytes] = [await far(), link.bytesBack];
      const stalled = store.kv.scan({ prefix: 'a/' }).next();
      await waitUntil(() => link.bytesBack > bytes + 100_000);
      link.isSilent = true;
      await assert.rejects(stalled, /within 4000 ms/);
    });
  }

  test('a read eventually fails if the connection drops partway through every response', {
    timeout: 120_000,
  }, async (t) => {
    const { near, link } = await behindLinks(t);
    await near.kv.put('a/1', LARGE);
    link.bytesBackMax = 40_000;
    await using store = await connect({ endpoints: [link.endpoint], callTimeoutMs: 3_000 });
    await assert.rejects(store.kv.scan({ prefix: 'a/' }).next(), { kind: 'unavailable' });
    await assert.rejects(store.cache({ prefix: 'a/' }), { code: 'timeout' });
  });

  for (const direction of ['uploads', 'downloads']) {
    test(`a client keeps its lock while large ${direction} saturate a slow connection`, async (t) => {
      const { near, link } = await behindLinks(t);
      await near.kv.put('large', LARGE);
      await using store = await connect(link.endpoint);
      link.bytesPerSecond = 100_000;
      await store.lock('import', async (lock) => {
        const call = { deadlineMs: 120_000 };
        const transfer = () =>
          direction === 'uploads'
            ? store.kv.put('large', LARGE, { ...call, fence: lock })
            : store.kv.get('large', call);
        await Promise.all([transfer(), transfer(), transfer()]);
        await waitUntil(() => link.connections === 1);
      });
    });
  }
});

for (const members of [1, 3]) {
  test(`a cache reloads after its ${members}-member cluster is wiped, but not after a restart`, async (t) => {
    const { servers, near, links } = await behindLinks(t, members);
    const put = (key: string, value: string) => waitUntil(() => near.kv.put(key, value));
    await put('a/large', LARGE);
    await using store = await connect(links.map(({ endpoint }) => endpoint));
    const cache = await store.cache({ prefix: 'a/' });
    const follows = async (value: string): Promise<number> => {
      const { revision } = await put('a/small', value);
      await waitUntil(() => String(cache.get('small')) === value, 'the cache follows');
      return revision;
    };
    let revision = await follows('first');
    for (const member of servers.members) {
      await member.kill('SIGTERM');
      member.start();
      await member.waitReady();
      revision = await follows(member.name);
    }
    await cache.current();
    assert.equal(Math.round(links.reduce((sum, { bytesBack }) => sum + bytesBack, 0) / LARGE.length), 1);

    for (const link of links) link.isSilent = true;
    await Promise.all(servers.members.map((member) => member.kill()));
    for (const member of servers.members) {
      rmSync(member.dataDirectory, { recursive: true });
      member.start();
    }
    await put('a/large', 'new');
    while ((await put('other', '')).revision < revision);
    for (const link of links) Object.assign(link, { isSilent: false }).cut();
    await waitUntil(() => cache.size === 1 && String(cache.get('large')) === 'new', 'the cache has the new keys');
  });
}
