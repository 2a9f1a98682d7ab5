/** Tests a store that is always closed before its next tick, as by a short script. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { WITHOUT_NAMELESS_FILES } from '@quorate/testkit/common/capabilities';
import { type MemberStore, open } from '../../src/index.js';

const VALUE = 'x'.repeat(200_000);
const OPTIONS = { heartbeatMs: 5_000, electionMs: 50_000, quotaBytes: 2 ** 21, snapshotLogBytesMin: 2 ** 20 };

type Run = (script: (store: MemberStore) => Promise<unknown>) => Promise<void>;

function setUp(t: TestContext): { readonly run: Run; readonly events: string[] } {
  const dir = mkdtempSync(join(tmpdir(), 'quorate-brief-'));
  t.after(() => rmSync(dir, { recursive: true }));

  const events: string[] = [];
  const run: Run = async (script) => {
    const store = await open({ dir, ...OPTIONS, trace: { event: (name) => void events.push(name) } });
    try {
      await script(store);
    } finally {
      await store.close({ timeoutMs: 60_000 });
    }
  };
  return { run, events };
}

test('short-lived processes still compact the history and take snapshots', async (t) => {
  const { run, events } = setUp(t);
  for (let round = 0; round < 25; round += 1) await run(({ kv }) => kv.put('key', VALUE));

  assert.ok(events.includes('history-compacted'));
  assert.ok(events.includes('snapshot-end'));
});

test('a full store accepts writes again after a short-lived process deletes its keys', async (t) => {
  const { run } = setUp(t);
  const keys = Array.from({ length: 12 }, (_, at) => `key-${at}`);
  const fill = run(async ({ kv }) => {
    for (const key of keys) await kv.put(key, VALUE);
  });
  await assert.rejects(fill, { code: 'no-space' });

  await run(({ kv }) => Promise.all(keys.map((key) => kv.delete(key))));
  await run(({ kv }) => kv.put('key', VALUE));
});

test("the uptime of short-lived processes counts towards a lease's TTL", async (t) => {
  const { run } = setUp(t);
  await run(({ leases }) => leases.grant(600, { id: 7n, keepAlive: false }));
  // The time for which the store is open is the subject here.
  for (let round = 0; round < 3; round += 1) await run((store) => store.ready().then(() => sleep(1_000)));
  await run(async ({ leases }) => assert.ok((await leases.timeToLive(7n)).remainingSeconds <= 597));
});

test('close() skips the overdue tasks if the directory was removed', { skip: WITHOUT_NAMELESS_FILES }, async (t) => {
  const root = mkdtempSync(join(tmpdir(), 'quorate-brief-'));
  t.after(() => rmSync(root, { recursive: true }));
  const dir = join(root, 'data');
  const store = await open({ dir, ...OPTIONS, trace: { event: () => {} } });
  await store.kv.put('key', 'value', { ttlMs: 600_000 });
  // A store with a lease records its uptime in close(), unless it has just written.
  await sleep(150);
  const { lastIndex } = store.cluster.status();

  rmSync(dir, { recursive: true });
  await store.close();
  assert.equal(store.cluster.status().lastIndex, lastIndex);
});

test('close() does not wait for a program that keeps writing', async (t) => {
  const { run } = setUp(t);
  let writing: Promise<void> | undefined;
  await run(async ({ kv }) => {
    await kv.put('key', '');
    writing = assert.rejects(async () => {
      for (let count = 0; count < 5_000; count += 1) await kv.put('key', '');
    }, /closed|stop|outcome is unknown/);
  });
  await writing;
});
