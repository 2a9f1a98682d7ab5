/** A fleet behind one address keeps working while its login changes, by the manual's steps. */

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type TestContext, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { type ClientOptions, type ClientStore, connect, StoreError } from '@quorate/client';
import { type ProcessCluster, STEADY_ENV, waitUntil } from '@quorate/testkit';
import { storeOf } from '@quorate/testkit/common/store-of';
import { quorate } from '@quorate/testkit/servers/command-line';
import { Link } from '@quorate/testkit/servers/link';
import { startCluster } from '../common/support.js';

const ROOT_PASSWORD = 'the password of root';
const TTL_MS = 30_000;

/** Returns one address that gives each connection to the next member. */
async function balancerOf(t: TestContext, { members }: ProcessCluster): Promise<string> {
  let turn = 0;
  const link = await Link.to(() => members[turn++ % members.length]?.address);
  t.after(() => link.close());
  return link.endpoint;
}

/** Starts one of each long-lived thing. Every failure, and every end of such a thing, goes into `problems`. */
async function startInstance(store: ClientStore, name: string, problems: string[]) {
  const seen = { calls: 0, events: [] as string[], jobs: [] as unknown[], runs: 0, terms: 0 };
  const note = (what: string) => (error?: unknown) => void problems.push(`${what} of ${name}: ${String(error)}`);
  const keep = (what: string, run: () => Promise<unknown>): void => void run().then(note(what), note(what));
  const lock = await store.lock(`${name}/lock`, { ttlMs: TTL_MS });
  const cache = await store.cache({ prefix: 'shop/flags/' });
  const batches = store.watch({ key: 'shop/flags/step' }).batches();
  await batches.next();
  keep('the lock', () => once(lock.signal, 'abort'));
  keep('the waiter', () => store.lock(`${name}/lock`, { ttlMs: TTL_MS }));
  keep('the watch', async () => {
    for await (const { events } of batches) seen.events.push(...events.map(({ keyValue }) => String(keyValue.value)));
  });
  keep('the election', () =>
    store.lead(
      `${name}/post`,
      async ({ signal }) => {
        seen.terms += 1;
        await once(signal, 'abort');
      },
      { ttlMs: TTL_MS },
    ),
  );
  keep('the worker', () => store.queue(`${name}/mail`).work(({ value }) => void seen.jobs.push(value)));
  // A slow machine may miss a run, which is no problem of the login.
  const onError = (error: unknown): void => void (error instanceof StoreError && note('a run')(error));
  keep('the schedule', () => store.schedule(`${name}/report`, '* * * * * *', () => void (seen.runs += 1), { onError }));
  keep('the calls', async () => {
    for (;;) {
      assert.equal(await store.kv.increment(`${name}/count`), (seen.calls += 1));
      await delay(50);
    }
  });
  return { name, seen, cache };
}

test('enabling authentication or changing a password, role or signing key does not disrupt clients', async (t) => {
  const cluster = await startCluster({ size: 3, env: STEADY_ENV });
  const stores: ClientStore[] = [];
  t.after(() => Promise.allSettled(stores.map((store) => store.close({ timeoutMs: 1 }))).then(() => cluster.stop()));
  const warnings = t.mock.method(process, 'emitWarning', () => undefined);
  const waits = (): number =>
    warnings.mock.calls.filter((call) => String(call.arguments[0]).includes('is waiting for a valid password')).length;
  const address = await balancerOf(t, cluster);
  const logIn = async (
    auth: NonNullable<ClientOptions<string | (() => string | Promise<string>)>['auth']>,
  ): Promise<ClientStore> => {
    const store = await connect({ endpoints: [address], auth, callTimeoutMs: 60_000 });
    stores.push(store);
    return store;
  };
  const run = async (...lines: string[]): Promise<void> => {
    for (const line of lines) {
      const { code, err } = await quorate([...line.split(' '), '-e', address], {
        QUORATE_USER: `root:${ROOT_PASSWORD}`,
      });
      assert.equal(code, 0, err);
    }
  };
  const grant = (role: string): Promise<void> =>
    run(`role add ${role}`, `role grant-permission ${role} readwrite --prefix shop/`, `user grant-role shop ${role}`);
  let secret = 'first-password';
  const root = await logIn({ user: 'root', password: ROOT_PASSWORD });
  await root.client.auth.addUser('root', ROOT_PASSWORD);
  await run(`user add shop:${secret}`);
  await grant('old');

  const problems: string[] = [];
  const auth = { user: 'shop', password: () => Promise.resolve(secret) };
  const fleet = await Promise.all(
    [1, 2, 3].map(async (id) => startInstance(await logIn(auth), `shop/${id}`, problems)),
  );
  const steps: string[] = [];
  const allWorks = async (step: string): Promise<void> => {
    steps.push(step);
    await root.kv.put('shop/flags/step', step);
    const checks = fleet.map(async ({ name, seen, cache }) => {
      const { calls, runs } = seen;
      await root.queue(`${name}/mail`).add(step);
      const hasMoved = (): boolean =>
        seen.calls > calls &&
        seen.runs > runs &&
        seen.terms > 0 &&
        seen.events.includes(step) &&
        seen.jobs.includes(step);
      await waitUntil(() => problems.length > 0 || hasMoved(), `${name} works after ${step}`);
      await cache.current();
      assert.deepEqual(
        [problems, seen.events, seen.jobs, seen.terms, String(cache.get('step'))],
        [[], steps, steps, 1, step],
      );
    });
    await Promise.all(checks);
  };
  await allWorks('the start');
  await run('auth enable');
  await allWorks('auth enable');

  const forgotten = await logIn({ user: 'shop', password: secret });
  secret = 'second-password';
  await run(`user passwd shop:${secret}`);
  await allWorks('a new password');
  for (let call = 0; call < 6; call += 1) await assert.rejects(forgotten.kv.get('shop/a'), { kind: 'denied' });
  for (const _ of cluster.members) await logIn(auth);

  await run('auth rotate-key');
  await allWorks('a new signing key');
  await grant('new');
  await run('role delete old');
  await allWorks('a new role');

  warnings.mock.resetCalls();
  await run('user passwd shop:third-password');
  await waitUntil(() => waits() === fleet.length, 'each instance misses the password');
  secret = 'third-password';
  await allWorks('a late secret');

  // A renewal shows as a rise of the time that a lease has left.
  const renewals = fleet.map(async ({ name }) => {
    const { keyValues } = await root.kv.range({ prefix: `${name}/lock/`, sort: { by: 'create' } });
    let least = Infinity;
    await waitUntil(async () => {
      const { remainingSeconds } = await storeOf(root.client).leases.timeToLive(keyValues[0]?.lease ?? 0n);
      least = Math.min(least, remainingSeconds);
      return remainingSeconds > least;
    }, `the lock of ${name} is renewed`);
  });
  await Promise.all(renewals);
  assert.deepEqual(problems, []);
});
