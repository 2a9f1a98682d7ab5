/** Tests what a rate limit costs at a server, and that it works with the previous release's clients and servers. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { RateLimitOptions } from '@quorate/api';
import { type ClientStore, connect } from '@quorate/client';
import { connect as connectFromBrowser } from '@quorate/client/browser';
import { previousRelease } from '@quorate/testkit/releases/frozen';
import { Programs, type Release } from '../common/programs.js';

type Limiter = Pick<ClientStore, 'rateLimit'>;

async function serve(
  t: TestContext,
  release: Release,
): Promise<{ readonly old: Limiter; readonly ours: Limiter; readonly browser: Limiter; readonly address: string }> {
  const programs = new Programs();
  const cluster = await programs.cluster([release]);
  const stores: Pick<ClientStore, 'close'>[] = [];
  t.after(async () => {
    await Promise.all(stores.map((store) => store.close()));
    await cluster.stop();
    programs.remove();
  });
  for (const member of cluster.members) member.start();
  await cluster.waitReady();
  const [address = ''] = cluster.addresses();
  const old = await (await programs.connectOf(previousRelease()))(address);
  const ours = await connect(address);
  const browser = await connectFromBrowser(`http://${address}`);
  stores.push(old, ours, browser);
  return { old, ours, browser, address };
}

/** Makes calls at the same time, with the stores taking turns. Returns the number of calls that were allowed. */
async function allowedOf(
  stores: readonly Limiter[],
  calls: number,
  name: string,
  count: number,
  options: Partial<RateLimitOptions> = {},
): Promise<number> {
  const results = await Promise.all(
    Array.from({ length: calls }, (_, at) =>
      (stores[at % stores.length] as Limiter).rateLimit(name, { count, perMs: 600_000, ...options }),
    ),
  );
  for (const { allowed, retryAfterMs } of results) assert.ok(allowed ? retryAfterMs === 0 : retryAfterMs > 500_000);
  return results.filter(({ allowed }) => allowed).length;
}

/** Leaves out Status, with which a client probes a member that is slow to respond. */
async function requestsAt(address: string): Promise<number> {
  const metrics = await (await fetch(`http://${address}/metrics`)).text();
  return [...metrics.matchAll(/^grpc_server_started_total(?!.*"Status")\S* (\d+)$/gm)].reduce(
    (sum, [, count]) => sum + Number(count),
    0,
  );
}

test('rate limits work on a server running the current release', async (t) => {
  const { old, ours, address } = await serve(t, 'present');

  await t.test('each rate limit check sends exactly one request', async () => {
    await allowedOf([ours], 1, 'first', 1);
    for (const count of [1, 10, 300]) {
      const before = await requestsAt(address);
      assert.equal(await allowedOf([ours], 2 * count, `of ${count}`, count), count);
      assert.equal((await requestsAt(address)) - before, 2 * count);
    }
  });

  await t.test('old and new clients share one rate limit', async () => {
    for (const [name, first, second] of [
      ['old', old, ours],
      ['ours', ours, old],
    ] as const) {
      assert.equal(await allowedOf([first], 20, name, 50), 20);
      assert.equal((await second.rateLimit(name, { count: 50, perMs: 600_000 })).remaining, 29);
      assert.equal(await allowedOf([first, second], 60, name, 50), 29);
    }
  });
});

test('a server of the previous release enforces a rate limit for both old and new clients', async (t) => {
  const { old, ours, browser } = await serve(t, previousRelease());
  assert.equal(await allowedOf([old, ours, browser], 18, 'shared', 10), 10);
});
