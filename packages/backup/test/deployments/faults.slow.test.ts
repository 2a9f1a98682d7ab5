/**
 * Tests deployments that go wrong, for both ways to keep a store in a bucket. Most wait out a silence, side by side.
 */
import assert from 'node:assert/strict';
import path from 'node:path';
import { describe, it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import type { MemberStore } from '@quorate/member';
import { waitUntil } from '@quorate/testkit/common/waiting';
import type { S3Request } from '@quorate/testkit/servers/s3-front';
import { OWNER_TIMES, openArchive, planPrune, readCatalog } from '../../src/index.js';
import { Host, isLogFile, isManifest, TAKEOVER } from './host.js';

const isQuestion = ({ method, name }: S3Request): boolean => method === 'PUT' && name.endsWith('.asked');

const failsOnce = (): ((request: { name: string }) => 503 | undefined) => {
  const failed = new Set<string>();
  return ({ name }) => {
    const folder = /\/log\/|timelines\//.exec(name)?.[0];
    return folder === undefined || failed.size === failed.add(folder).size ? undefined : 503;
  };
};

const takes = ({ method, name }: S3Request): boolean => method === 'PUT' && name.includes('/owner/runs/');

describe('deployments', { concurrency: true }, () => {
  for (const kind of ['bucket', 'backup'] as const) {
    it(`${kind}: the successor has every write that was acknowledged during close()`, async (t) => {
      const host = new Host(t);
      const old = await host.start(kind);
      let last = await old.sell();
      await old.uploaded();
      old.front.delayMs = 50;
      const selling = (async () => {
        for (;;) last = await old.sell();
      })();
      await Promise.all([old.close(), assert.rejects(selling, { code: 'stopped' })]);
      assert.equal(await host.deploy(kind), last + 1);
    });

    it(`${kind}: an instance that ends during its first full backup blocks no later start`, async (t) => {
      const host = new Host(t);
      await host.deploy(kind);
      const early = await host.start(kind, (request) => (isManifest(request) ? 'hang' : undefined));
      await early.sends(isManifest);
      if (kind === 'backup') {
        await early.sell();
        // A log file would be due by now.
        await sleep(2_500);
      }
      assert.deepEqual([early.isOpen, early.front.requests.some(isLogFile)], [kind === 'backup', false]);
      await early.crash();

      const next = await host.start(kind);
      assert.equal(await next.sell(), 2);
      assert.equal(/skipped the timeline of an instance/.test(next.warnings.join()), kind === 'backup');
    });

    it(`${kind}: a start replaces a very first start that was interrupted`, async (t) => {
      const host = new Host(t);
      const first = await host.start(kind, (request) => (isManifest(request) ? 'hang' : undefined));
      await first.sends(isManifest);
      await first.crash();
      const next = await host.start(kind);
      assert.equal(await next.sell(), 1);
      // A restore by command would take the abandoned timeline for another cluster's.
      await waitUntil(() => host.timelines.length === 1, 'the abandoned timeline is deleted');
      await next.close();
      assert.equal(await host.deploy(kind), 2);
    });

    it(`${kind}: no empty store replaces one that had data before its first full backup was interrupted`, async (t) => {
      const host = new Host(t);
      const dir = path.join(host.root, 'lasting');
      await host.deploy('backup', { dir, backup: undefined, restore: undefined });
      const first = await host.start('backup', (request) => (isManifest(request) ? 'hang' : undefined), { dir });
      await first.sends(isManifest);
      await (await first.opening).close({ timeoutMs: 0 });
      await assert.rejects(host.deploy(kind), /has no full backup/);
      assert.equal(await host.deploy('backup', { dir }), 2);
    });

    it(`${kind}: an outage of the bucket does not count as the owner's silence`, async (t) => {
      const host = new Host(t);
      const old = await host.start(kind);
      await old.sell();
      await old.uploaded();
      old.front.rule = () => 503;
      const next = await host.start(kind);
      await next.sends(isQuestion);
      next.front.rule = () => 503;
      // The outage outlasts the silence after which an owner counts as crashed.
      await sleep(OWNER_TIMES.silenceMs + 1_000);

      old.front.rule = next.front.rule = () => undefined;
      await waitUntil(() => new Set(next.front.requests.filter(isQuestion).map(({ name }) => name)).size > 2);
      assert.deepEqual([await old.sell(), next.isOpen], [2, false]);
      await old.close();
      assert.equal(await next.sell(), 3);
    });

    it(`${kind}: a slow start does not miss the run of an instance whose timeline it has skipped`, async (t) => {
      const host = new Host(t);
      await host.deploy(kind);
      let release!: () => void;
      const held = new Promise<undefined>((resolve) => (release = () => resolve(undefined)));
      const quick = await host.start(kind, () => (quick.front.requests.some(isManifest) ? held : undefined));
      await quick.sends(isManifest);

      // The slow start has listed the backup when it fetches a full backup's first part.
      const slow = await host.start(kind, async ({ method, name }) => {
        if (method !== 'GET' || !name.endsWith('/000000')) return undefined;
        release();
        await quick.opening;
        return void (await finished);
      });
      const finished = held.then(async () => {
        const number = await quick.sell();
        await quick.close();
        return number;
      });
      assert.deepEqual([await finished, await slow.sell()], [2, 3]);
    });

    it(`${kind}: a healthy deployment gives no warning, despite expiring keys and a single 503`, async (t) => {
      const host = new Host(t);
      await host.deploy(kind);
      const old = await host.start(kind, failsOnce());
      await old.sell();
      await old.uploaded();
      const next = await host.start(kind, failsOnce());
      await next.sends(isQuestion);

      const { kv } = await old.opening;
      await Promise.all(Array.from({ length: 200 }, (_, at) => kv.put(`short/${at}`, '', { ttlMs: 100 + 20 * at })));
      old.front.delayMs = 100;
      await old.close();
      assert.equal(await next.sell(), 3);
      await next.uploaded();
      assert.deepEqual([old.warnings, next.warnings], [[], []]);
    });

    it(`${kind}: a start reads no timeline of earlier deployments`, async (t) => {
      const host = new Host(t);
      for (let deployed = 0; deployed < 6; deployed += 1) await host.deploy(kind);
      const ids = host.timelines.flatMap((name) => /(\w{16})\.json$/.exec(name)?.[1] ?? []);
      const last = await host.start(kind);
      // A store with a directory checks all timelines once it has taken the backup.
      await last.sends(takes);
      const start = last.front.requests.slice(0, last.front.requests.findIndex(takes));
      assert.deepEqual(
        ids.filter((id) => start.some(({ name }) => name.includes(id))),
        ids.slice(-1),
      );
      assert.equal(await last.sell(), 7);
    });

    it(`${kind}: once the owner has answered, a waiting instance polls once a second, and warns after 30 s`, async (t) => {
      const host = new Host(t);
      await (await host.start(kind)).uploaded();
      const startedAtMs = performance.now();
      const next = await host.start(kind);
      await waitUntil(() => next.front.requests.filter(isQuestion).length > 1, 'the second question', TAKEOVER);
      const [before, beganAtMs] = [next.front.requests.length, performance.now()];

      const warning = kind === 'bucket' ? /another instance still serves/ : /another store still uses/;
      await waitUntil(() => warning.test(next.warnings.join()), 'the warning', TAKEOVER);
      assert.ok(performance.now() - startedAtMs >= 30_000);
      const perSecond = (1_000 * (next.front.requests.length - before)) / (performance.now() - beganAtMs);
      assert.ok(perSecond < 2, `${perSecond} requests a second`);
    });
  }

  it("backup: prune deletes an early crash's empty timeline with its parent", async (t) => {
    const host = new Host(t);
    await host.deploy('backup');
    const early = await host.start('backup', (request) => (isManifest(request) ? 'hang' : undefined));
    await early.sends(isManifest);
    await early.crash();
    await host.deploy('backup');

    const archive = await openArchive((await host.link()).bucket);
    const catalog = await readCatalog(archive);
    const pruned = await planPrune(archive, catalog, { nowMs: Date.now() + 8 * 86_400_000, keepMs: 60_000 });
    assert.deepEqual([catalog.timelines.length, pruned.length], [3, 2]);
  });

  it('backup: close() waits out 503s, if the store began by a restore', async (t) => {
    const host = new Host(t);
    await host.deploy('backup');
    const old = await host.start('backup');
    await old.uploaded();
    const endMs = performance.now() + 8_000;
    old.front.rule = () => (performance.now() < endMs ? 503 : undefined);
    await old.sell();
    await old.close();
    assert.equal(await host.deploy('backup'), 3);
  });

  it('bucket: a crash loses no acknowledged write, and an unacknowledged one was never shown', async (t) => {
    const host = new Host(t);
    const old = await host.start('bucket');
    const store = await old.opening;
    const events: string[] = [];
    const watching = (async () => {
      for await (const { keyValue } of store.watch({ key: 'invoices' })) events.push(String(keyValue.value));
    })();
    await old.sell();

    old.front.rule = (request) => (isLogFile(request) ? 'hang' : undefined);
    await assert.rejects(store.kv.increment('invoices', { deadlineMs: 1_000 }), { outcome: 'unknown' });
    assert.deepEqual([String((await store.kv.get('invoices'))?.value), events], ['1', ['1']]);
    await Promise.allSettled([old.crash(), watching]);
    assert.equal(await host.deploy('bucket'), 2);
  });

  it('bucket: an instance that is cut off serves nothing beside its successor, and stops when it finds out', async (t) => {
    const host = new Host(t);
    const old = await host.start('bucket');
    const store = await old.opening;
    await old.sell();
    old.front.rule = () => 503;
    const next = await host.start('bucket');
    assert.equal(await next.sell(), 2);

    await assert.rejects(store.kv.get('invoices', { deadlineMs: 300 }), /waiting for its bucket s3:\/\/bucket\/app/);
    const late = assert.rejects(old.sell());
    old.front.rule = () => undefined;
    assert.match(String(await store.stopped), /another instance has taken over the store at s3:\/\/bucket\/app/);
    await late;
    await next.close();
    assert.equal(await host.deploy('bucket'), 3);
  });

  it('bucket: a lease that was renewed without an upload outlives a crash', async (t) => {
    const host = new Host(t);
    const old = await host.start('bucket');
    const store = await old.opening;
    const lease = await store.leases.grant({ ttlMs: 20_000 });
    const deadlineIn = ({ executor }: MemberStore): number => executor.store().lease(lease.id)?.deadlineMs ?? 0;
    const grantedUntilMs = deadlineIn(store);
    await sleep(3_000);
    await old.sell();

    old.front.rule = (request) => (isLogFile(request) ? 'hang' : undefined);
    await waitUntil(() => deadlineIn(store) > grantedUntilMs, 'the renewal');
    await old.crash();
    assert.ok(deadlineIn(await (await host.start('bucket')).opening) > grantedUntilMs);
  });
});
