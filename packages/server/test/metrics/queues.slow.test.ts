/** Tests the metrics of queues: their values, who sees the names, and their limits. */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { httpCall, waitUntil } from '@quorate/testkit';
import { PASSWORD } from '@quorate/testkit/servers/auth-server';
import { runPage } from '@quorate/testkit/servers/page-calls';

/** Returns the samples of queues. */
async function scrape(address: string, authorization?: string): Promise<readonly string[]> {
  const result = await httpCall({
    address,
    method: 'GET',
    path: '/metrics',
    headers: authorization ? { authorization } : {},
  });
  assert.ok(result.kind === 'answer' && result.status === 200 && result.body.includes('\netcd_server_has_leader 1\n'));
  return result.body.split('\n').filter((line) => line.startsWith('quorate_queue'));
}

/** A member repeats its figures for a while after it has read them. */
async function awaitLines(address: string, ...lines: readonly string[]): Promise<void> {
  const hasAll = (found: readonly string[]): boolean => lines.every((line) => found.includes(line));
  await waitUntil(async () => hasAll(await scrape(address)), lines.join(', '));
}

function basic(user: string, password: string = PASSWORD): string {
  return `Basic ${Buffer.from(`${user}:${password}`).toString('base64')}`;
}

test('job counts by state are exported for a queue that has no workers', async (t) => {
  const { store, address } = await runPage(t);
  const queue = store.queue('a"} 1\nb\\é');
  await queue.addMany([
    { value: 0 },
    { value: 0, delayMs: 3_600_000 },
    ...[1, 2].map((value) => ({ value, group: 'g' })),
  ]);
  const label = 'queue="a\\"} 1\\nb\\\\é"';
  await awaitLines(
    address,
    `quorate_queue_jobs{${label},state="waiting"} 3`,
    `quorate_queue_jobs{${label},state="delayed"} 1`,
    `quorate_queue_ready_jobs{${label}} 2`,
    `quorate_queue_unattended_jobs{${label}} 3`,
    'quorate_queues_omitted 0',
  );
  await queue.pause();
  await awaitLines(
    address,
    `quorate_queue_paused{${label}} 1`,
    `quorate_queue_unattended_jobs{${label}} 0`,
    `quorate_queue_oldest_ready_seconds{${label}} 0`,
  );
});

test('a large number of delayed jobs does not distort the count of jobs waiting for a worker', async (t) => {
  const { store, address } = await runPage(t);
  const queue = store.queue('mail');
  await queue.addMany(Array.from({ length: 1_000 }, (_, value) => ({ value, group: `g${value}`, delayMs: 3_600_000 })));
  await queue.addMany(Array.from({ length: 200 }, (_, value) => ({ value, id: `z${value}` })));
  await awaitLines(address, 'quorate_queue_unattended_jobs{queue="mail"} 200');
});

test('a repeat that is due counts as unattended, unless it is paused', async (t) => {
  const { store, address } = await runPage(t);
  const queue = store.queue('reports');
  for (const id of ['due', 'paused']) await queue.repeat(id, { pattern: '* * * * * *', value: 0 });
  await queue.pauseRepeat('paused');
  await awaitLines(address, 'quorate_queue_unattended_jobs{queue="reports"} 1');
});

test('callers without the monitor permission see only totals instead of per-queue metrics', async (t) => {
  const folder = mkdtempSync(path.join(tmpdir(), 'quorate-audit-'));
  const log = path.join(folder, 'audit.log');
  const users = { prometheus: {}, anna: { secret: 'readwrite' } } as const;
  const { store, address } = await runPage(t, { users, env: { QUORATE_AUDIT_LOG: log } });
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  await store.auth.grantPermission('prometheus', 'read', { from: 'quorate:monitor', to: 'quorate:monitor' });
  for (const name of ['secret-1', 'secret-2']) await store.queue(name).add(0);
  await awaitLines(address, 'quorate_queue_jobs{state="waiting"} 2', 'quorate_queue_unattended_jobs 2');
  const seesNames = async (authorization?: string): Promise<boolean> =>
    (await scrape(address, authorization)).join().includes('secret');
  const stale = Array.from({ length: 10 }, () => basic('prometheus', 'an old password'));
  for (const other of [undefined, basic('anna'), 'Bearer of-another-service', 'Basic ???', ...stale]) {
    assert.equal(await seesNames(other), false, other);
  }
  assert.deepEqual([await seesNames(basic('prometheus')), await seesNames(basic('root'))], [true, true]);
  await waitUntil(() => /GET \/metrics.*HTTP 401/.test(readFileSync(log, 'utf8')), 'the wrong password is audited');
});

test('omitting a queue because of the metrics limits does not affect the metrics of other queues', async (t) => {
  const { store, address } = await runPage(t);
  await store.queue('a'.repeat(257)).add(0);
  await store.kv.put(Buffer.from('quorate/queues/b\xff/', 'latin1'), '');
  await store.queue('c').add(0);
  await store.kv.put(`c/jobs/${'x'.repeat(1_000_000)}`, '');
  for (let at = 0; at < 1_002; at++) await store.kv.put(`quorate/queues/d${at}/`, '');
  await store.kv.put('quorate/queues/a-newcomer/', '');
  await awaitLines(address, 'quorate_queues_omitted 9', 'quorate_queue_workers{queue="d996"} 0');
  assert.doesNotMatch((await scrape(address)).join(), /newcomer/);
  assert.equal((await scrape(address)).length, 10 * 997 + 1);
});

test('scraping a store without queues returns no queue samples and performs no read', async (t) => {
  const { store, address } = await runPage(t);
  await scrape(address);
  const read = t.mock.method(store.executor, 'read');
  for (let time = 0; time < 10; time++) assert.deepEqual(await scrape(address), []);
  assert.equal(read.mock.callCount(), 0);
  await store.kv.put('quorate/queues/q/', '');
  read.mock.resetCalls();
  await awaitLines(address, 'quorate_queues_omitted 0');
  assert.ok(read.mock.callCount() > 0);
});
