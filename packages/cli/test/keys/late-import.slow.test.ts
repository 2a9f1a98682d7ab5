/** Tests that an import which comes long after its export keeps the times of keys and the order of jobs. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { Readable } from 'node:stream';
import { type TestContext, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from '@quorate/client';
import { open } from '@quorate/member';
import { waitUntil } from '@quorate/testkit';
import { quorate } from '@quorate/testkit/servers/command-line';
import { runEtcd } from '@quorate/testkit/servers/server';

const HOUR_MS = 3_600_000;

async function server(t: TestContext) {
  const { address } = await runEtcd(t);
  const store = await connect(address);
  const run = (command: string, input = '') =>
    quorate([...command.split(' '), '-e', address], {}, { input: () => Readable.from([Buffer.from(input)]) });
  return { store, run, [Symbol.asyncDispose]: () => store.close() };
}

test('a key and a delay end at their old time, and a file without that time still imports', async (t) => {
  await using source = await server(t);
  await using target = await server(t);
  await source.store.kv.put('token', 'valid', { ttlMs: HOUR_MS });
  await source.store.kv.put('session', 'valid', { ttlMs: 3 * HOUR_MS });
  await source.store.queue('mail').add('reminder', { delayMs: HOUR_MS });
  const { out } = await source.run('export');
  const twoHoursOld = out.replaceAll(/(?<="expireAt":)\d+/g, (time) => String(Number(time) - 2 * HOUR_MS));

  assert.match((await target.run('import', twoHoursOld)).err, /skipped \d keys that expired after the export/);
  assert.equal(await target.store.kv.get('token'), undefined);
  const leftMs = Number(await target.store.kv.ttl('session'));
  assert.ok(leftMs > 0.9 * HOUR_MS && leftMs < 1.1 * HOUR_MS, String(leftMs));
  assert.equal((await target.store.queue('mail').counts()).waiting, 1);

  assert.equal((await target.run('import', out.replaceAll(/"expireAt":\d+,?/g, '').replaceAll(',}', '}'))).code, 0);
  assert.equal(String((await target.store.kv.get('token'))?.value), 'valid');
  for (const fields of ['"expireAt":1900000000', '"ttlMs":1000,"expireAt":"tomorrow"']) {
    assert.match((await target.run('import', `{"key":"a","value":"b",${fields}}`)).err, /invalid "expireAt"/);
  }
});

test('an export of a data directory has the real time of expiry', async (t) => {
  const root = mkdtempSync(path.join(tmpdir(), 'quorate-late-import-'));
  t.after(() => rmSync(root, { recursive: true }));
  const store = await open({ dir: root });
  const beforeMs = Date.now();
  await store.kv.put('token', 'valid', { ttlMs: HOUR_MS });
  const afterMs = Date.now();
  await store.close();
  // An export that counted from the present time would now be late by more than the margin below.
  await sleep(3_000);

  const { expireAt } = JSON.parse((await quorate(['export', '--offline', root])).out);
  // An export rounds the remaining time up to a second.
  assert.ok(
    expireAt >= beforeMs + HOUR_MS - 1_000 && expireAt <= afterMs + HOUR_MS + 2_000,
    String(expireAt - afterMs),
  );
});

test("an import of a queue's own prefix lists the queue", async (t) => {
  await using source = await server(t);
  await using target = await server(t);
  await source.store.queue('app/jobs').add(1);
  assert.equal((await target.run('import', (await source.run('export app/')).out)).code, 0);
  assert.notEqual(await target.store.kv.get('quorate/queues/app/jobs/'), undefined);
});

test('jobs start in their old order, however they were added', async (t) => {
  await using source = await server(t);
  await using target = await server(t);
  const queue = source.store.queue<number>('app/jobs');
  const values = Array.from({ length: 400 }, (_, at) => at);
  for (const value of values.slice(20, 40)) await queue.add(value);
  await queue.addMany(values.slice(40).map((value) => ({ value })));
  for (const value of values.slice(0, 10)) await queue.add(value, { priority: 5 });
  await queue.addMany(values.slice(10, 20).map((value) => ({ value, priority: 5 })));
  assert.equal((await target.run('import', (await source.run('export')).out)).code, 0);

  const started: number[] = [];
  void target.store.queue<number>('app/jobs').work(({ value }) => void started.push(value), { parallel: 1 });
  await waitUntil(() => started.length === values.length, 'all jobs have run');
  assert.deepEqual(started, values);
});
