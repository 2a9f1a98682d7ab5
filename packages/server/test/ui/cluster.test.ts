/** Tests what the stream and the calls on members show to whom. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { connect } from '@quorate/client';
import { PASSWORD } from '@quorate/testkit/servers/auth-server';
import { type PageClient, runPage } from '@quorate/testkit/servers/page-calls';
import type { StreamMessage } from '@quorate/ui/protocol/cluster';
import { QUORATE_VERSION } from '../../src/common/version.js';

async function firstWithWatchers(page: PageClient): Promise<StreamMessage> {
  const stream = await page.stream('stream', { watchers: true });
  for (;;) {
    const message = (await stream.next()) as StreamMessage;
    if (message.watchers === undefined) continue;
    stream.close();
    return message;
  }
}

test('the watcher list and the key count are hidden from users without the monitor permission', async (t) => {
  const { page, store, address } = await runPage(t, { users: { ann: { 'ann/': 'read' }, bob: { 'secret/': 'read' } } });
  await store.kv.put('secret/a', 'b');
  const bob = await connect({ endpoints: [address], auth: { user: 'bob', password: PASSWORD } });
  await bob.watch({ prefix: 'secret/', startRevision: 1 })[Symbol.asyncIterator]().next();
  const ofRoot = await firstWithWatchers(await page.logIn('root'));
  const ofAnn = await firstWithWatchers(await page.logIn('ann'));
  await store.auth.grantPermission('bob', 'read', { from: 'quorate:monitor', to: 'quorate:monitor' });
  const ofMonitor = await firstWithWatchers(await page.logIn('bob'));
  assert.deepEqual([ofMonitor.overview.keys, typeof ofMonitor.watchers], [1, 'object']);
  await bob.close({ timeoutMs: 0 });
  assert.ok(typeof ofRoot.watchers === 'object');
  const [watcher] = ofRoot.watchers;
  assert.deepEqual(
    [watcher?.key.text, watcher?.range, watcher?.user?.text, watcher?.behind],
    ['secret/', 'prefix', 'bob', 0],
  );
  assert.match(watcher?.address ?? '', /127\.0\.0\.1/);
  assert.deepEqual([ofRoot.overview.keys, ofAnn.overview.keys, ofAnn.watchers], [1, undefined, 'denied']);
  assert.doesNotMatch(JSON.stringify(ofAnn), /secret|bob/);
  assert.equal(await page.outcome('stream'), '401 login-needed');
});

test('a membership change is rejected if the caller is not an administrator or the member is unknown', async (t) => {
  const { page } = await runPage(t, { users: { ann: { 'ann/': 'readwrite' } } });
  const [root, ann] = [await page.logIn('root'), await page.logIn('ann')];
  for (const name of ['members/transfer-leadership', 'members/promote', 'members/remove']) {
    assert.equal(await ann.outcome(name, { id: '1' }), '403 permission-denied');
    assert.equal(await root.outcome(name, { id: 'ffff' }), '404 not-found');
    assert.equal(await root.outcome(name, { id: 1 }), '400 invalid-argument');
  }
});

test('an alarm is listed as a problem, with the same advice as in `quorate status`', async (t) => {
  const { page, store } = await runPage(t);
  const operation = {
    kind: 'alarm',
    action: 'activate',
    member: store.cluster.status().id,
    alarm: 'no-space',
  } as const;
  await store.servedKv(undefined).execute({ operation, limits: undefined });
  const { health, problems, members } = (await firstWithWatchers(page)).overview;
  assert.deepEqual([health.level, health.state, members[0]?.figures?.release], ['bad', 'refusing', QUORATE_VERSION]);
  assert.match(`${problems[0]?.title}: ${problems[0]?.remedy}`, /^alarm NOSPACE at \w+: .* raise QUORATE_QUOTA/);
});
