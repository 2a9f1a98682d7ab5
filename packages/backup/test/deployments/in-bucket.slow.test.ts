/** Tests what a program can do with a store that lives in a bucket, and its options. */
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import path from 'node:path';
import { describe, it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { keepStore } from '@quorate/api';
import { open } from '@quorate/member';
import { waitUntil } from '@quorate/testkit/common/waiting';
import { quorate } from '@quorate/testkit/servers/command-line';
import { Archive, UPLOAD_LIMITS } from '../../src/index.js';
import { invariant } from '../../src/upload/request-runner.js';
import { Host, isManifest, KEY, URL } from './host.js';

const NAMES_BUCKET = /the store is waiting for its bucket s3:\/\/bucket\/app/;

describe('a store in a bucket', { concurrency: true }, () => {
  it('refuses the options that cannot work with it, and says why', async () => {
    const bucket = { url: URL, key: KEY };
    const cases: readonly (readonly [object, RegExp])[] = [
      [{ dir: './data' }, /"dir" cannot be combined with "bucket": .*needs no directory/],
      [{ cluster: ['a:1'] }, /"cluster" cannot be combined with "bucket": .*one member/],
      [{ peer: { listen: 'localhost:0' } }, /"peer" cannot be combined/],
      [{ shared: true }, /"shared" cannot be combined with "bucket": .*quorate serve --bucket/],
      [{ backup: bucket }, /"backup" cannot be combined with "bucket": the bucket is its own backup/],
      [{ restore: 'never' }, /restore: 'never' cannot be combined/],
      [{ bucket: { ...bucket, intervalMs: 500 } }, /bucket\.intervalMs cannot be set/],
      [{ bucket: { url: URL } }, /bucket\.key is missing; without it, bucket\.keyFile must be/],
      [{ bucket: { ...bucket, keyFile: 'none' } }, /either key or keyFile/],
      [{ bucket: { url: 'file:///tmp', key: 'hunter2' } }, /bucket: line 1 of the given key is not a key(?!.*hunter2)/],
      [{ bucket: 's3://user:secret@bucket' }, /bucket must be an object(?!.*secret)/],
    ];
    for (const [options, message] of cases) {
      await assert.rejects(open({ bucket, ...options }), { code: 'invalid-argument', message });
    }
  });

  it('keeps transactions, jobs, locks and schedules across a deployment', async (t) => {
    const host = new Host(t);
    const old = await (await host.start('bucket')).opening;
    await old.transact(async (tx) => {
      tx.put('order', 'placed');
      tx.do(await old.queue('mail').prepare('confirm'));
    });
    await assert.rejects(old.cluster.add({ peerUrls: ['http://localhost:1'], isLearner: true }), /has one member/);
    const token = await old.lock('export', (lock) => lock.revision);
    await old.close();

    const store = await (await host.start('bucket')).opening;
    const stopping = new AbortController();
    const [jobs, runs] = [[] as unknown[], [] as Date[]];
    const tasks = [
      store.queue('mail').work(({ value }) => void jobs.push(value), { signal: stopping.signal }),
      store.schedule('tick', '* * * * * *', (run) => void runs.push(run.plannedAt), { signal: stopping.signal }),
    ];
    assert.ok((await store.lock('export', (lock) => lock.revision)) > token);
    await waitUntil(() => jobs.length > 0 && runs.length > 1);
    stopping.abort();
    await Promise.all(tasks);
    assert.deepEqual([String((await store.kv.get('order'))?.value), jobs], ['placed', ['confirm']]);
  });

  it('names the bucket while that is down, and then goes on by itself', async (t) => {
    const instance = await new Host(t).start('bucket');
    const store = await instance.opening;
    await instance.sell();
    instance.front.rule = () => 503;
    const deadline = { deadlineMs: 1_000 };
    const calls = (): Promise<unknown>[] => [
      store.kv.put('a', '', deadline),
      store.kv.increment('b', deadline),
      store.value('c').json().put(1, deadline),
      store.transact((tx) => tx.put('d', ''), deadline),
      store.queue('mail').add('', deadline),
      store.lock('export', deadline, () => {}),
      store.channel('news').publish('', deadline),
    ];
    await Promise.all(calls().map((call) => assert.rejects(call, { code: 'timeout', message: NAMES_BUCKET })));

    // A read fails once the last look is too old, and a call without a deadline has the default one.
    await assert.rejects(store.kv.put('e', ''), { outcome: 'unknown', message: /bucket s3:\/\/bucket\/app: .*503/ });
    const failing = [store.kv.get('a', deadline), ...calls()];
    await Promise.all(failing.map((call) => assert.rejects(call, NAMES_BUCKET)));
    assert.match(instance.warnings.join(), /backup-stalled.*503/);

    instance.front.rule = () => undefined;
    assert.equal(await instance.sell(), 2);
  });

  it('reports an outage in its status, although it has nothing to upload', async (t) => {
    const instance = await new Host(t).start('bucket');
    const store = await instance.opening;
    const isIn = (state: string) => () => store.cluster.status().backup?.state === state;
    await waitUntil(isIn('ok'), 'the first backup');
    instance.front.rule = () => 503;
    await waitUntil(isIn('failing'), 'the report', { timeoutMs: 20_000 });
    instance.front.rule = () => undefined;
    await waitUntil(isIn('ok'), 'the recovery');
  });

  it('is opened again by keepStore() after another instance has had it', async (t) => {
    const host = new Host(t);
    const { front, bucket } = await host.link();
    const kept = keepStore('in a bucket', () => open({ bucket, trace: { event: () => {} } }));
    const first = await kept();
    await first.kv.increment('invoices');
    front.rule = () => 503;
    assert.equal(await host.deploy('bucket'), 2);

    front.rule = () => undefined;
    assert.match(String(await first.stopped), /another instance has taken over/);
    assert.equal(await (await kept()).kv.increment('invoices'), 3);
    await kept.close();
  });

  it('passes `backup verify`, and goes back to a revision or a time', async (t) => {
    const host = new Host(t);
    const { env } = await host.link();
    await host.deploy('bucket');
    const store = await (await host.start('bucket')).opening;
    // These share log files, whose marks do not know their revisions.
    const puts = await Promise.all(Array.from({ length: 20 }, (_, at) => store.kv.put(`key/${at}`, '')));
    await sleep(2_000);
    const time = new Date().toISOString();
    // A restore includes the writes of the millisecond that it names.
    await sleep(5);
    await store.kv.put('mistake', '');
    await store.close();

    const verified = await quorate(['backup', 'verify', '--all'], env);
    assert.deepEqual([verified.code, verified.err], [0, '']);
    for (const at of [0, 7, 19]) {
      const preview = await quorate(['backup', 'restore', '--revision', String(puts[at]?.revision), '--dry-run'], env);
      assert.match(preview.out, new RegExp(`keys +${at + 2}\\n`), preview.err);
    }

    const dir = path.join(host.root, 'restored');
    assert.equal((await quorate(['backup', 'restore', '--at', time, '--data-dir', dir], env)).code, 0);
    const restored = await host.start('backup', undefined, { dir });
    assert.equal(await (await restored.opening).kv.get('mistake'), undefined);
    await restored.close();
    const back = await (await host.start('bucket')).opening;
    assert.deepEqual([(await back.kv.range({ prefix: 'key/' })).count, await back.kv.get('mistake')], [20, undefined]);
  });

  it('deletes the timelines that keepMs does not need, also those of a store that has moved in', async (t) => {
    const host = new Host(t);
    const { bucket, env } = await host.link();
    for (const kind of ['backup', 'backup', 'bucket'] as const) await host.deploy(kind);
    const instance = await host.start('bucket', undefined, { bucket: { ...bucket, keepMs: 60_000 } });
    await instance.sell();
    assert.equal(host.timelines.filter((name) => name.endsWith('.json')).length, 4);

    await waitUntil(() => host.timelines.length === 1, 'the deletion', { timeoutMs: 180_000 });
    assert.equal((await quorate(['backup', 'verify', '--all'], env)).code, 0);
    await instance.close();
    assert.equal(await host.deploy('bucket'), 5);
  });
});

it('a store in a bucket takes a full backup after so many small files that a start would be slow', async (t) => {
  const { fullLogBytesMin } = UPLOAD_LIMITS;
  Object.assign(UPLOAD_LIMITS, { fullLogBytesMin: 20 * 16_384 });
  t.after(() => Object.assign(UPLOAD_LIMITS, { fullLogBytesMin }));
  const instance = await new Host(t).start('bucket');
  for (let at = 0; at < 25; at += 1) await instance.sell();
  await waitUntil(() => instance.front.requests.filter(isManifest).length === 2, 'the second full backup');
});

it('a store in a bucket stops if its uploader halts, and removes its directory', async (t) => {
  const host = new Host(t);
  const before = process.env['TMPDIR'];
  process.env['TMPDIR'] = host.root;
  t.after(() => (before === undefined ? delete process.env['TMPDIR'] : (process.env['TMPDIR'] = before)));
  const instance = await host.start('bucket');
  const store = await instance.opening;
  const directories = (): string[] => readdirSync(host.root).filter((name) => name.startsWith('quorate-bucket-'));
  assert.equal(directories().length, 1);
  t.mock.method(Archive.prototype, 'sealLog', () => invariant(false, 'planted'));
  await assert.rejects(instance.sell());
  assert.match(String(await store.stopped), /cannot write to its bucket s3:\/\/bucket\/app: .*planted/);
  assert.deepEqual(directories(), []);
});
