/** Put back at a member that compacts its history, and the work of its preview. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { type ClusterOptions, type MemberStore, open } from '@quorate/member';
import { BrowseView } from '@quorate/state-machine/browse/view';
import { freePorts } from '@quorate/testkit/processes/free-ports';
import { PageClient, runPage } from '@quorate/testkit/servers/page-calls';
import type { AnyJson } from '@quorate/testkit/servers/server';
import { createLog, parseConfig } from '../../src/index.js';
import { startServer } from '../../src/startup/serve.js';

/** Bytes of a value that needs a step of its own. */
const LARGE = 600_000;

async function started(t: TestContext, limits: Omit<ClusterOptions, 'dir'>) {
  const dir = mkdtempSync(path.join(tmpdir(), 'quorate-put-back-'));
  const env = {
    SERVER_ADDRESS: '127.0.0.1:0',
    SERVICE_RAFT_ADDR: `127.0.0.1:${(await freePorts(1))[0]}`,
    SERVICE_RAFT_NODE_ID: 'one',
    SERVICE_RAFT_LEADER: 'true',
    SERVICE_RAFT_STORE_DIR: dir,
  };
  const parsed = parseConfig({ flags: {}, readFile: () => undefined, env });
  assert.ok(parsed.ok, JSON.stringify(parsed));
  const server = await startServer(parsed.config, {
    log: createLog({ level: 'silent', format: 'json' }),
    openMember: () => open({ ...limits, dir }),
    openStandalone: () => assert.fail('SERVICE_DEBUG is not set'),
  });
  t.after(async () => {
    await server.close();
    rmSync(dir, { recursive: true, force: true });
  });
  return { store: server.member as MemberStore, page: new PageClient(`http://${server.address}/ui/`) };
}

/** Gives the keys a/0, a/1 and so on a value of one letter. Returns the revision. */
async function fill(store: MemberStore, count: number, letter: string, bytes = LARGE): Promise<number> {
  for (let at = 0; at < count; at++) await store.kv.put(`a/${at}`, letter.repeat(bytes));
  return store.executor.header.revision;
}

/** Makes all steps, and returns the number of keys in each. */
async function restore(page: PageClient, request: object): Promise<number[]> {
  const restored: number[] = [];
  for (let from: AnyJson = ''; from !== undefined; ) {
    const step = await page.call('keys/restore', { ...request, from });
    restored.push(step.restored);
    from = step.next;
  }
  return restored;
}

test('a restore is rejected if its own writes could trigger compaction of the target revision', async (t) => {
  const { page, store } = await started(t, { historyBytesMax: 4.5 * LARGE });
  const revision = await fill(store, 3, 'g');
  const seenRevision = await fill(store, 3, 'b');
  const request = { prefix: 'a/', revision, seenRevision };
  for (const name of ['keys/restore-preview', 'keys/restore']) {
    const { status, body } = await page.send(name, request);
    assert.equal(status, 409, name);
    assert.match(body.error.message, new RegExp(`quorate undo .* --revision ${revision}`));
  }
  assert.equal(store.executor.header.revision, seenRevision);

  // The history has room for one step, and the last step needs none.
  const two = { keys: ['a/0', 'a/1'], revision, seenRevision };
  assert.equal((await page.call('keys/restore-preview', two)).steps, 2);
  assert.equal((await page.call('keys/restore', two)).next.text, 'a/1');
  assert.equal(await page.outcome('keys/restore', { ...request, from: 'a/1' }), '409 history-full');
  assert.deepEqual(await restore(page, { keys: ['a/1'], revision, seenRevision }), [1]);
});

test('deleted keys can be restored even if the revision history is close to its size limit', async (t) => {
  const { page, store } = await started(t, { historyBytesMax: 3.1 * LARGE });
  const revision = await fill(store, 3, 'g');
  const { revision: seenRevision } = await store.kv.deleteRange({ prefix: 'a/' });
  assert.deepEqual(await restore(page, { prefix: 'a/', revision, seenRevision }), [1, 1, 1]);
});

test('a restore is rejected if it would create more revisions than the history retention limit', async (t) => {
  const { page, store } = await started(t, { historyMode: 'revision', historyRetentionRevisions: 2 });
  const revision = await fill(store, 3, 'g');
  const { revision: seenRevision } = await store.kv.deleteRange({ prefix: 'a/' });
  assert.equal(await page.outcome('keys/restore', { prefix: 'a/', revision, seenRevision }), '409 history-full');
  assert.deepEqual(await restore(page, { keys: ['a/0', 'a/1'], revision, seenRevision }), [1, 1]);
});

test('a restore covers all keys even if its preview was truncated', async (t) => {
  const { page, store } = await runPage(t);
  const revision = await fill(store, 6, 'g');
  const seenRevision = await fill(store, 6, 'b');
  const request = { prefix: 'a/', revision, seenRevision };
  const reads = t.mock.method(BrowseView.prototype, 'versionAt');
  assert.equal((await page.call('keys/restore-preview', request)).steps, 6);
  assert.equal(reads.mock.callCount(), 2 * 6);

  // Every key now costs as much as a million.
  const spend = Reflect.get(BrowseView.prototype, 'spend');
  t.mock.method(BrowseView.prototype, 'spend', function (this: BrowseView, work: number) {
    return spend.call(this, 1_000_000 * work);
  });
  const { isMore, steps } = await page.call('keys/restore-preview', request);
  assert.ok(isMore && steps < 6);
  assert.deepEqual(await restore(page, request), [1, 1, 1, 1, 1, 1]);
});

test('a restore preview stops when it reaches its time limit', async (t) => {
  const { page, store } = await runPage(t);
  const revision = await fill(store, 3, 'g', 1);
  await fill(store, 3, 'b', 1);
  t.mock.method(BrowseView.prototype, 'spend', function (this: BrowseView) {
    this.isPastDeadline = true;
    return false;
  });
  const { isMore, counts } = await page.call('keys/restore-preview', { prefix: 'a/', revision });
  assert.deepEqual([isMore, counts.changed], [true, 1]);
});

test('restoring a deleted queue preserves the remaining delay of each job', async (t) => {
  const { page, store } = await started(t, {});
  const queue = store.queue('q');
  const delays = { day: 86_400_000, month: 30 * 86_400_000 };
  for (const dropsLeases of [false, true]) {
    for (const [id, delayMs] of Object.entries(delays)) await queue.add(0, { id, delayMs });
    await queue.add(0, { id: 'due' });
    const { revision } = await store.kv.put('q/delays/due', String(Date.now() - 1), { ttlMs: delays.day });
    const seenRevision = (await store.kv.deleteRange({ prefix: 'q/' })).revision;
    const request = { prefix: 'q/', revision, seenRevision, dropsLeases };
    assert.equal((await page.call('keys/restore-preview', request)).leaseGone, 0);
    await restore(page, request);
    const { waiting, delayed } = await queue.counts();
    assert.deepEqual({ waiting, delayed }, { waiting: 1, delayed: 2 });
    for (const [id, delayMs] of Object.entries(delays)) {
      const key = (await store.kv.get(`q/delays/${id}`)) ?? assert.fail();
      const { ttlMs } = (await page.call('lease', { id: key.lease.toString(16) })).lease;
      assert.ok(ttlMs <= delayMs && ttlMs >= Number(key.value) - Date.now(), `${id} has a TTL of ${ttlMs} ms`);
    }
    await store.kv.deleteRange({ prefix: 'q/' });
  }
});

test('restoring a deleted queue preserves the job order in each group despite clock skew', async (t) => {
  const { page, store } = await started(t, {});
  const queue = store.queue('q');
  const ids = Array.from({ length: 400 }, (_, at) => String(999 - at));
  for (const group of 'gh') await queue.addMany(ids.map((id) => ({ id: group + id, value: id, group })));
  const { revision } = await store.kv.put(`q/.queue/groups/h/h${ids.at(-1)}`, '1');
  const seenRevision = (await store.kv.deleteRange({ prefix: 'q/' })).revision;
  const request = { prefix: 'q/', revision, seenRevision };
  const { steps } = await page.call('keys/restore-preview', request);
  assert.equal((await restore(page, request)).length, steps);
  for (const group of 'gh') {
    const values = [];
    for await (const { value } of queue.jobs({ group })) values.push(value);
    assert.deepEqual(values, ids);
  }
});

test('a restore in steps is refused before its first write if any key below the prefix has changed', async (t) => {
  const { page, store } = await runPage(t);
  await store.kv.put('a/right', 'good');
  const revision = await fill(store, 3, 'g');
  const seenRevision = await fill(store, 3, 'b');
  await using _ = await store.lock('a/lock');
  for (const key of ['a/2', 'a/new']) await store.kv.put(key, 'newer');
  const { revision: latest } = await store.kv.deleteRange({ prefix: 'a/right' });

  const request = { prefix: 'a/', revision, seenRevision };
  const { details } = (await page.send('keys/restore', request)).body.error;
  assert.deepEqual(
    details.keys.map((key: AnyJson) => key.text),
    ['a/2', 'a/new', 'a/right'],
  );
  assert.equal(store.executor.header.revision, latest);
  assert.deepEqual(await restore(page, { ...request, keepsNewer: true }), [1, 1]);
  assert.equal(String((await store.kv.get('a/2'))?.value), 'newer');
});

test('a repeated restore writes only the keys that are still missing', async (t) => {
  const { page, store } = await runPage(t);
  for (const keepsNewer of [false, true]) {
    const revision = await fill(store, 3, 'g');
    const request = { prefix: 'a/', revision, seenRevision: await fill(store, 3, 'b'), keepsNewer };
    await page.call('keys/restore', request);
    assert.deepEqual([await restore(page, request), await restore(page, request)], [[1, 1], [0]]);
  }

  // Somebody deletes a key again before the repetition, so the key looks as it did at first.
  const { revision: seenRevision } = await store.kv.deleteRange({ prefix: 'a/0' });
  const undo = { keys: ['a/0'], revision: seenRevision - 1, seenRevision, keepsNewer: true };
  await page.call('keys/restore', undo);
  await store.kv.delete('a/0');
  const { restored, newer } = await page.call('keys/restore', undo);
  assert.deepEqual([restored, newer.count], [0, 1]);
});

test('an undo keeps and names a key that is written just before its transaction', async (t) => {
  const { page, store } = await runPage(t);
  const revision = await fill(store, 3, 'g', 1);
  const { revision: seenRevision } = await store.kv.deleteRange({ prefix: 'a/' });
  const release = Reflect.get(BrowseView.prototype, 'release');
  t.mock.method(BrowseView.prototype, 'release').mock.mockImplementationOnce(function (this: BrowseView) {
    release.call(this);
    void store.kv.put('a/1', 'newer');
  });
  const { restored, newer } = await page.call('keys/restore', {
    prefix: 'a/',
    revision,
    seenRevision,
    keepsNewer: true,
  });
  assert.deepEqual([restored, newer.keys[0].text, String((await store.kv.get('a/1'))?.value)], [2, 'a/1', 'newer']);
});

test('a deletion that was promised an undo is refused if the history has filled since', async (t) => {
  const { page, store } = await started(t, { historyBytesMax: 2.5 * LARGE });
  await fill(store, 2, 'g');
  const { historyBytes, roomBytes, latest } = await page.call('keys/delete-preview', { prefix: 'a/' });
  assert.ok(historyBytes > 2 * LARGE && historyBytes < roomBytes);
  for (const letter of 'xy') await store.kv.put('b', letter.repeat(LARGE));
  const request = { prefix: 'a/', seenRevision: latest };
  assert.equal(await page.outcome('keys/delete-prefix', { ...request, historyBytes }), '409 conflict');
  assert.equal((await page.call('keys/restore-preview', { prefix: 'a/', revision: 1 })).isFinal, true);
  assert.equal((await page.call('keys/delete-prefix', request)).deleted, 2);
});

test('the preview of a large deletion continues at its cursor', async (t) => {
  const { page, store } = await runPage(t);
  await fill(store, 2, 'g', 1);
  t.mock.method(BrowseView.prototype, 'isOverBudget', () => true);
  const first = await page.call('keys/delete-preview', { prefix: 'a/' });
  const second = await page.call('keys/delete-preview', { prefix: 'a/', from: first.next });
  assert.deepEqual([first.keys, first.next.text, second.keys, second.next], [1, 'a/1', 1, undefined]);
});

test('a restore in steps names a kept key that has gained a TTL, but no new key with a TTL', async (t) => {
  const { page, store } = await runPage(t);
  const revision = await fill(store, 3, 'g');
  const seenRevision = await fill(store, 3, 'b');
  for (const key of ['a/2', 'a/session']) await store.kv.put(key, 'newer', { ttlMs: 60_000 });

  const strict = { prefix: 'a/', revision, seenRevision };
  assert.equal(await page.outcome('keys/restore', strict), '409 conflict');
  const request = { ...strict, keepsNewer: true, namesAllNewer: true };
  const first = await page.call('keys/restore', request);
  const last = await page.call('keys/restore', { ...request, from: first.next });
  assert.deepEqual([first.restored, last.restored, last.next], [1, 1, undefined]);
  assert.deepEqual([last.newer?.count, last.newer?.keys[0].text], [1, 'a/2']);
});

test('a restore in steps names each kept key once, even one that its preview did not show', async (t) => {
  const { page, store } = await runPage(t);
  const revision = await fill(store, 4, 'g');
  const seenRevision = await fill(store, 3, 'b');
  for (const key of ['a/0', 'a/3']) await store.kv.put(key, 'newer');

  const request = { prefix: 'a/', revision, seenRevision, keepsNewer: true, namesAllNewer: true };
  const first = await page.call('keys/restore', request);
  const last = await page.call('keys/restore', { ...request, from: first.next });
  assert.deepEqual([first.newer, last.next], [undefined, undefined]);
  assert.deepEqual(
    last.newer.keys.map(({ text }: AnyJson) => text),
    ['a/0', 'a/3'],
  );
});

test('a restore names a key that has gained a TTL, even if the key was right in the preview or has the old value', async (t) => {
  const { page, store } = await runPage(t);
  const ttlMs = 60_000;
  for (const bytes of [1, LARGE]) {
    await store.kv.deleteRange({ prefix: 'a/' });
    for (const key of ['a/changed', 'a/same', 'a/session']) await store.kv.put(key, 'good');
    const revision = await fill(store, 3, 'g', bytes);
    await store.kv.put('a/session', 'skipped by the preview', { ttlMs });
    const seenRevision = await fill(store, 3, 'b', bytes);
    const later = { 'a/2': 'g'.repeat(bytes), 'a/changed': 'newer', 'a/same': 'good', 'a/session': 'renewed' };
    for (const [key, value] of Object.entries(later)) await store.kv.put(key, value, { ttlMs });

    const strict = { prefix: 'a/', revision, seenRevision };
    const refused = (await page.send('keys/restore', strict)).body.error?.details;
    const request = { ...strict, keepsNewer: true, namesAllNewer: true };
    let step = await page.call('keys/restore', request);
    while (step.next !== undefined) step = await page.call('keys/restore', { ...request, from: step.next });
    for (const newer of [refused, step.newer]) {
      assert.deepEqual(
        newer?.keys.map(({ text }: AnyJson) => text),
        ['a/2', 'a/changed', 'a/same'],
      );
    }
  }
});
