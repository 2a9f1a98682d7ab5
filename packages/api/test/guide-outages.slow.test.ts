/**
 * Runs the guide's smaller programs as somebody would who has copied them: after an outage, and with long and odd
 * input.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { compileFunction } from 'node:vm';
import { op, type Store, StoreError, when } from '@quorate/api';
import { testStore } from '@quorate/member/test-store';
import { Gauge, register } from 'prom-client';

/** Runs an example without its own store and its output, and returns one of its variables. */
async function variableOf<T>(file: string, name: string, store: Store): Promise<T> {
  const text = readFileSync(new URL(`../../../../examples/${file}.mjs`, import.meta.url), 'utf8');
  const code = text.replaceAll(/^(?:import|const store|await store\.close).*/gm, '');
  const scope = { store, op, when, StoreError, Gauge, register, console: { log() {} } };
  const run = compileFunction(`return (async () => { ${code}; return ${name}; })()`, Object.keys(scope));
  return (await run(...Object.values(scope))) as T;
}

test('a newly elected leader resumes the import that the previous leader started', async () => {
  await using store = testStore();
  await store.kv.put('import/page', '2');
  await variableOf('recipes/elections', 'importAll', store);
  const page = await store.kv.get('import/page');
  assert.deepEqual([String(page?.value), page?.version], ['3', 2]);
});

test('a watch resumes after a compaction, even if all its keys were deleted meanwhile', async () => {
  await using store = testStore();
  type Follow = (prefix: string, seen: number) => AsyncGenerator<{ all?: unknown[]; change?: { type: string } }, void>;
  const follow = await variableOf<Follow>('basics/watch-compacted', 'follow', store);
  await store.kv.delete('jobs/1');
  const steps = follow('jobs/', 1);
  assert.deepEqual((await steps.next()).value, { all: [] });
  await store.kv.put('jobs/2', 'new');
  assert.equal((await steps.next()).value?.change?.type, 'put');
  await steps.return();
});

test('a queued email survives a 30-minute mail server outage', async () => {
  await using store = testStore();
  const running = variableOf<ReturnType<Store['queue']>>('recipes/queues', 'mails', store);
  await store.clock.advance(1_000);
  const mails = await running;
  const backAtMs = store.clock.dateMs() + 1_800_000;
  await mails.add({ to: 'bob@example.com' });
  void mails.work(async () => {
    if (store.clock.dateMs() < backAtMs) throw new Error('down');
    await store.kv.put('delivered', 'yes');
  });
  await store.clock.advance(2_000_000);
  assert.ok(await store.kv.get('delivered'));
});

test("an application's metrics are served while the store is unavailable", async () => {
  const store = testStore();
  const metrics = await variableOf<() => Promise<string>>('embedding/queue-metrics', 'metrics', store);
  await store.close();
  assert.match(await metrics(), /^app_queue_ready_jobs\{queue="mail"\} nan$/im);
});

test("the guide's examples accept very long names and names with special characters", async () => {
  await using store = testStore();
  type Example = (...given: unknown[]) => Promise<{ succeeded?: boolean; allowed?: boolean }>;
  const charge = await variableOf<Example>('basics/retries', 'charge', store);
  const enrol = await variableOf<Example>('basics/transactions', 'register', store);
  const check = await variableOf<Example>('recipes/daily-quota', 'check', store);
  for (const name of ['x'.repeat(20_000), 'a/../ü😀 \n\0']) {
    assert.equal(await charge(name, 1), await charge(name, 1));
    assert.deepEqual([(await enrol(name, name)).succeeded, (await check(name)).allowed], [true, true]);
  }
  await assert.rejects(charge(undefined, 1), /needs a request id/);
});
