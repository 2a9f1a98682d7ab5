/**
 * The calls of Keys and History: their permissions, conflicts and restores. The store's tests compare the lists with a
 * model.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { MemberStore } from '@quorate/member';
import { privilegedExecutor } from '@quorate/member/serving';
import { putOf } from '@quorate/state-machine';
import { type PageClient, runPage } from '@quorate/testkit/servers/page-calls';
import type { AnyJson } from '@quorate/testkit/servers/server';
import type { PageCallContext } from '../../src/ui/common/call.js';
import { browse } from '../../src/ui/keys/browsing.js';

async function fill(store: MemberStore, keys: readonly string[], value = 'secret'): Promise<number> {
  const success = keys.map((key) => putOf(key, Buffer.from(value)));
  await store
    .servedKv(undefined)
    .execute({ operation: { kind: 'txn', compares: [], success, failure: [] }, limits: undefined });
  return store.executor.header.revision;
}

function names(rows: readonly AnyJson[]): string[] {
  return rows.map((row) => (row.key ?? row.prefix).text);
}

async function textOf(page: PageClient, key: string): Promise<string | undefined> {
  return (await page.call('keys/get', { key })).found?.value.text;
}

test('key listings, counts, cursors and history include only keys that the user can read', async (t) => {
  const { page, store } = await runPage(t, {
    users: { anna: { 'app/a/': 'readwrite', 'app/c/x': 'read', 'app/d/': 'write' } },
  });
  const revision = await fill(store, [
    'app/a/1',
    'app/a/2',
    'app/b/1',
    'app/c/w',
    'app/c/x',
    'app/c/y',
    'app/d/1',
    'top',
  ]);
  await store.kv.put('app/b/2', 'secret');
  const anna = await page.logIn('anna');
  const top = await anna.call('keys/children', { prefix: '', separators: ['/'] });
  assert.deepEqual([names(top.children), top.children[0].keys, top.keys], [['app/'], 3, 3]);
  const first = await anna.call('keys/children', { prefix: 'app/', separators: ['/'], limit: 1 });
  assert.deepEqual([names(first.children), first.next.text], [['app/a/'], 'app/c/x']);
  assert.deepEqual((await anna.call('keys/sizes', { prefixes: ['app/b/', 'app/c/'] })).sizes, [
    { keys: 0, bytes: 0 },
    { keys: 1, bytes: 13 },
  ]);
  const own = ['app/a/1', 'app/a/2', 'app/c/x'];
  const found = await anna.call('keys/search', { prefix: '', text: 'SECRET', in: 'both' });
  assert.deepEqual([names(found.hits), found.searched, found.keys], [own, 3, 3]);
  const { changes } = await anna.call('keys/changes', { prefix: '' });
  assert.deepEqual(
    changes.map((one: AnyJson) => [one.revision, one.count, names(one.keys)]),
    [[revision, 3, own]],
  );
  assert.deepEqual(
    names((await anna.call('keys/compare', { prefix: '', before: 1, after: revision })).differences),
    own,
  );
  assert.deepEqual(
    (await anna.call('keys/compare', { keys: ['top', 'app/d/1'], before: 1, after: revision })).differences,
    [],
  );
  assert.equal((await anna.call('keys/restore-preview', { prefix: '', revision: 1 })).counts.deleted, 3);
  assert.equal((await anna.call('keys/delete-preview', { prefix: 'app/' })).keys, 3);
  const denied: [string, object][] = [
    ['keys/get', { key: 'app/d/1' }],
    ['keys/changes', { key: 'top' }],
    ['keys/put', { key: 'app/c/x', value: '', ifRevision: revision }],
    ['keys/delete', { keys: ['app/a/1', 'top'].map((key) => ({ key, ifRevision: revision })) }],
    ['keys/delete-prefix', { prefix: 'app/', seenRevision: revision + 1 }],
    ['keys/restore', { prefix: '', revision: 1, seenRevision: revision }],
    ['keys/restore', { prefix: '', revision: 1, seenRevision: revision, keepsNewer: true }],
  ];
  for (const [name, request] of denied) assert.equal(await anna.outcome(name, request), '403 permission-denied', name);
  assert.equal(await page.outcome('keys/children', { prefix: '', separators: [] }), '401 login-needed');
  assert.equal(store.executor.header.revision, revision + 1);
});

test('the history records the author and time of each change, and supports lookup by time', async (t) => {
  const { page, store } = await runPage(t, { users: { anna: { 'a/': 'readwrite' } } });
  const anna = await page.logIn('anna');
  const begunMs = Date.now();
  const { revision } = await anna.call('keys/put', { key: 'a/1', value: 'x', ifRevision: 0 });
  await store.kv.delete('a/1');
  const { changes } = await anna.call('keys/changes', { key: 'a/1' });
  assert.deepEqual(
    changes.map((one: AnyJson) => [one.keys[0].change, one.user?.text]),
    [
      ['deleted', undefined],
      ['created', 'anna'],
    ],
  );
  assert.ok(changes[1].dateMs > begunMs - 1000 && changes[1].dateMs <= Date.now());
  assert.equal((await anna.call('keys/changes', { prefix: 'a/', after: revision })).changes.length, 1);
  assert.equal((await anna.call('keys/moment', { dateMs: Date.now() + 1000 })).revision, revision + 1);
  assert.equal(await anna.outcome('keys/moment', { dateMs: begunMs - 5000 }), '404 not-found');
});

test('a write fails with a conflict if its keys have changed since they were read', async (t) => {
  const { page, store } = await runPage(t);
  const key = { base64: '/wA=' };
  await store.kv.put(Buffer.of(255, 0), 'one', { ttlMs: 600_000 });
  const before = (await page.call('keys/get', { key })).found;
  const { revision } = await page.call('keys/put', { key, value: { base64: 'gA==' }, ifRevision: before.modRevision });
  const after = (await page.call('keys/get', { key })).found;
  assert.deepEqual([after.value, after.lease.id, after.lease.isTtl], [{ base64: 'gA==' }, before.lease.id, true]);
  assert.ok(after.lease.leftMs <= before.lease.leftMs);
  await page.call('keys/restore', { keys: [key], revision: before.modRevision, seenRevision: revision });
  const undone = (await page.call('keys/get', { key })).found;
  assert.deepEqual([undone.value.text, undone.lease.id], ['one', before.lease.id]);
  const earlier = await fill(store, ['b']);
  const other = await fill(store, ['b']);
  const stale: [string, object][] = [
    ['keys/put', { key, value: '', ifRevision: before.modRevision }],
    ['keys/put', { key, value: '', ifRevision: 0 }],
    [
      'keys/delete',
      {
        keys: [
          { key: 'b', ifRevision: other },
          { key, ifRevision: before.modRevision },
        ],
      },
    ],
    ['keys/delete-prefix', { prefix: 'b', seenRevision: revision }],
    ['keys/restore', { keys: ['b'], revision: 1, seenRevision: earlier }],
  ];
  for (const [name, request] of stale) assert.equal(await page.outcome(name, request), '409 conflict', name);
  assert.equal(store.executor.header.revision, other);
  assert.equal((await page.call('keys/delete-prefix', { prefix: { base64: '/w==' }, seenRevision: other })).deleted, 1);
  assert.equal((await page.call('keys/delete-prefix', { prefix: 'none/', seenRevision: 2 ** 53 - 1 })).deleted, 0);
});

test('a restore creates, updates and deletes keys in one revision, and skips leased keys', async (t) => {
  const { page, store } = await runPage(t);
  const [kept, ended] = [await store.leases.grant(600), await store.leases.grant(600)];
  await store.kv.put('a/kept', 'old', { lease: kept.id });
  await store.kv.put('a/ended', 'old', { lease: ended.id });
  const revision = await fill(store, ['a/changed', 'a/same', 'b'], 'old');
  await fill(store, ['a/changed', 'a/new', 'b'], 'new');
  await fill(store, ['a/same'], 'old');
  await store.kv.delete('a/kept');
  await ended.revoke();
  const { counts, leaseGone, steps, latest } = await page.call('keys/restore-preview', { prefix: 'a/', revision });
  assert.deepEqual([counts, leaseGone, steps], [{ created: 0, changed: 1, deleted: 1 }, 2, 1]);
  const request = { prefix: 'a/', revision, seenRevision: latest };
  const { skippedKeys, ...done } = await page.call('keys/restore', request);
  assert.deepEqual(done, { revision: latest + 1, restored: 2, skipped: 2 });
  assert.deepEqual(
    skippedKeys.keys.map(({ text }: { text: string }) => text),
    ['a/ended', 'a/kept'],
  );
  const values = await Promise.all(['a/changed', 'a/new', 'a/ended', 'a/kept', 'b'].map((key) => textOf(page, key)));
  assert.deepEqual(values, ['old', undefined, undefined, undefined, 'new']);
  await page.call('keys/restore', { ...request, seenRevision: latest + 1, dropsLeases: true });
  const { value, lease } = (await page.call('keys/get', { key: 'a/ended' })).found;
  assert.deepEqual([value.text, lease], ['old', undefined]);
  await store.kv.compact(latest);
  const { status, body } = await page.send('keys/restore-preview', { prefix: 'a/', revision });
  assert.deepEqual(
    [status, body.error.message],
    [410, `revision ${revision} has been compacted; the history begins at revision ${latest}`],
  );
});

test('restoring all keys does not delete held locks or internal keys under quorate/', async (t) => {
  const { page, store } = await runPage(t);
  const revision = await fill(store, ['plain'], 'old');
  await fill(store, ['plain', 'quorate/limits/a'], 'new');
  const lock = await store.lock('job');
  for (const dropsLeases of [false, true]) {
    const request = { prefix: '', revision, dropsLeases };
    const { differences, leftAlone, latest } = await page.call('keys/restore-preview', request);
    assert.deepEqual([differences.length, leftAlone], [dropsLeases ? 0 : 1, 2]);
    assert.equal((await page.call('keys/restore', { ...request, seenRevision: latest })).skipped, 2);
  }
  await assert.rejects(store.lock('job', { waitMs: 0 }), { code: 'conflict' });
  assert.deepEqual([await textOf(page, 'plain'), await textOf(page, 'quorate/limits/a')], ['old', 'new']);
  const seenRevision = store.executor.header.revision;
  assert.equal((await page.call('keys/restore', { prefix: 'quorate/', revision, seenRevision })).restored, 1);
  await lock.release();
});

test('a write with a `once` id is not applied again after all keys are restored', async (t) => {
  const { page, store } = await runPage(t);
  const revision = await fill(store, ['plain'], 'old');
  for (const dropsLeases of [false, true]) {
    const options = { once: `request-${dropsLeases}` };
    await store.kv.put('plain', 'new', options);
    assert.equal(await textOf(page, 'plain'), 'new');

    await page.call('keys/restore', {
      prefix: '',
      revision,
      dropsLeases,
      seenRevision: store.executor.header.revision,
    });
    await store.kv.put('plain', 'new', options);
    assert.equal(await textOf(page, 'plain'), 'old');
  }
});

test('a prefix that is too large for one transaction is restored in batches', async (t) => {
  const { page, store } = await runPage(t);
  await fill(
    store,
    Array.from({ length: 1500 }, (_, at) => `a/${at}`),
  );
  await fill(store, ['a/x'], 'x'.repeat(900_000));
  const revision = await fill(store, ['a/y'], 'y'.repeat(900_000));
  const { revision: seenRevision } = await page.call('keys/delete-prefix', { prefix: 'a/', seenRevision: revision });
  const { counts, steps } = await page.call('keys/restore-preview', { prefix: 'a/', revision });
  assert.deepEqual([counts.created, steps], [1502, 3]);
  const restored: number[] = [];
  for (let from: AnyJson = ''; from !== undefined; ) {
    const step = await page.call('keys/restore', { prefix: 'a/', revision, seenRevision, from });
    restored.push(step.restored);
    from = step.next;
  }
  assert.deepEqual(restored, [1000, 501, 1]);
  assert.deepEqual(
    (await page.call('keys/compare', { prefix: '', before: revision, after: seenRevision + 3 })).differences,
    [],
  );
});

test('the error for an invalid argument explains what is wrong', async (t) => {
  const { page } = await runPage(t);
  const wrong: [string, object, RegExp][] = [
    ['keys/children', { prefix: '', separators: [''] }, /separators.* must not be empty/],
    ['keys/children', { prefix: '', separators: [], limit: 1001 }, /limit/],
    ['keys/children', { prefix: '', separators: [], revision: 9 }, /does not exist yet; the latest is 1/],
    ['keys/sizes', { prefixes: ['a', 'ab'] }, /overlap/],
    ['keys/search', { prefix: '', text: 'ä'.repeat(129), in: 'keys' }, /256 bytes/],
    ['keys/changes', {}, /either "prefix" or "key"/],
    ['keys/restore', { revision: 1, seenRevision: 1 }, /either "prefix" or "keys"/],
    ['keys/delete-prefix', { prefix: '', seenRevision: 1 }, /prefix must not be empty/],
  ];
  for (const [name, request, message] of wrong) {
    const { status, body } = await page.send(name, request);
    assert.equal(status, 400, name);
    assert.match(body.error.message, message);
  }
});

test('a long key scan does not block writes, and stops when the caller disconnects', async (t) => {
  const { store } = await runPage(t);
  const executor = privilegedExecutor(store.executor);
  const ending = new AbortController();
  let [slices, writes] = [0, 0];
  const endless = browse({ executor, signal: ending.signal } as unknown as PageCallContext, function* () {
    for (;;) {
      if (++slices % 10 === 0) {
        void store.kv.put('a', 'b').then(() => ++writes === 3 && ending.abort(new Error('gone')));
      }
      yield;
    }
  });
  const views = (): number => (executor.store() as unknown as { viewCount: number }).viewCount;
  assert.equal(views(), 1);
  await assert.rejects(endless, /gone/);
  assert.equal(views(), 0);
});

test('key listings return fewer entries per page when the keys are long', async (t) => {
  const { page, store } = await runPage(t);
  const keys = Array.from({ length: 10 }, (_, at) => String(at).repeat(150_000));
  for (const key of keys) await fill(store, [key]);
  for (let count = 0; count < 10; count += 1) await fill(store, keys.slice(0, 1));
  const lists: [string, object, string][] = [
    ['keys/children', { prefix: '', separators: [] }, 'children'],
    ['keys/search', { prefix: '', text: 'secret', in: 'values' }, 'hits'],
    ['keys/changes', { prefix: '' }, 'changes'],
    ['keys/changes', { key: keys[0] }, 'changes'],
    ['keys/compare', { prefix: '', before: 1, after: 11 }, 'differences'],
    ['keys/restore-preview', { prefix: '', revision: 1 }, 'differences'],
  ];
  for (const [name, request, field] of lists) {
    const response = await page.call(name, request);
    assert.equal(response[field].length, 7, name);
    if (name === 'keys/restore-preview') assert.equal(response.counts.deleted, 10);
    else assert.ok(name === 'keys/changes' ? response.next > 1 : response.next.text === keys[7], name);
  }
});
