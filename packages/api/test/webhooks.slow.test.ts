/** Runs the code of examples/recipes/webhooks.mjs under a virtual clock, beside a tenant whose endpoints hang. */
import assert from 'node:assert/strict';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import type { Store } from '@quorate/api';
import { testStore } from '@quorate/replica/test-store';
import { userFolder } from './user-folder.js';

const EXAMPLE = readFileSync(new URL('../../../../examples/recipes/webhooks.mjs', import.meta.url), 'utf8');
const HANGING_ENDPOINTS = 200;
const EVENTS = 5;
/** Number of the other tenants' webhooks. One is sent every STEP_MS. */
const OTHERS = 600;
const STEP_MS = 200;
/** Time for a few of the example's longest pauses. */
const RECOVERY_MS = 1_800_000;

interface Webhooks {
  send(tenant: string, url: string, event: number): Promise<unknown>;
  deliver(post: (url: string, event: number, signal: AbortSignal) => Promise<void>): Promise<void>;
}

/** Imports a program without the lines that use its function. */
async function imported(t: TestContext, program: string): Promise<{ webhooksOf(store: Store): Webhooks }> {
  const folder = userFolder();
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  const file = path.join(folder, 'webhooks.mjs');
  writeFileSync(file, program.slice(0, program.indexOf('const store = await open(')));
  return await import(pathToFileURL(file).href);
}

/** Lets one tenant's endpoints hang for two minutes, while twenty other tenants send webhooks. */
async function outage(t: TestContext, program: string) {
  const example = await imported(t, program);
  const store = testStore({ seed: 1 });
  const producer = example.webhooksOf(store);
  const [sent, delivered] = [new Map<string, number[]>(), new Map<string, number[]>()];
  const sentMs: number[] = [];
  const waitsMs = Array.from({ length: OTHERS }, () => Number.POSITIVE_INFINITY);
  const send = async (tenant: string, url: string, event: number): Promise<void> => {
    sent.set(url, [...(sent.get(url) ?? []), event]);
    await producer.send(tenant, url, event);
  };
  let isHanging = true;
  const post = async (url: string, event: number, signal: AbortSignal): Promise<void> => {
    if (!url.startsWith('hanging')) waitsMs[event] = store.clock.nowMs() - (sentMs[event] ?? 0);
    else if (isHanging) await new Promise((_, reject) => signal.addEventListener('abort', reject));
    await new Promise<void>((resolve) => void store.clock.after(20 + 200 * store.random(), resolve));
    delivered.set(url, [...(delivered.get(url) ?? []), event]);
  };
  for (let event = 0; event < EVENTS; event += 1)
    for (let endpoint = 0; endpoint < HANGING_ENDPOINTS; endpoint += 1)
      await send('hanging', `hanging/${endpoint}`, event);
  let postponements = 0;
  void (async () => {
    for await (const _ of store.watch({ prefix: 'webhooks/.queue/postponed/', noDelete: true })) postponements += 1;
  })();
  void example.webhooksOf(store.another({ delayMs: 2 })).deliver(post);
  for (let event = 0; event < OTHERS; event += 1) {
    sentMs.push(store.clock.nowMs());
    await send(`tenant-${event % 20}`, `endpoint/${event % 40}`, event);
    await store.clock.advance(STEP_MS);
  }
  const p99Ms = waitsMs.toSorted((one, other) => one - other)[0.99 * OTHERS - 1] ?? Number.NaN;
  t.diagnostic(`p99 wait ${Math.round(p99Ms)} ms, ${postponements} postponements`);
  const recover = async (): Promise<void> => {
    isHanging = false;
    await store.clock.advance(RECOVERY_MS);
  };
  return { p99Ms, postponements, sent, delivered, recover };
}

test("a tenant whose endpoints hang holds no other up, and each endpoint's webhooks arrive in order", async (t) => {
  const { p99Ms, postponements, sent, delivered, recover } = await outage(t, EXAMPLE);
  assert.ok(p99Ms < 1_000, `the p99 wait is ${p99Ms} ms`);
  assert.ok(postponements < 10 * HANGING_ENDPOINTS, `${postponements} postponements`);
  await recover();
  assert.deepEqual(delivered, sent);
});

test('without the cap, that tenant holds the others up', async (t) => {
  const { p99Ms } = await outage(t, EXAMPLE.replace(/(RUNNING_PER_TENANT =) \d+/, '$1 Infinity'));
  assert.ok(p99Ms > 60_000, `the p99 wait is ${p99Ms} ms`);
});
