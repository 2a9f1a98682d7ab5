/** Tests when a client warns that it has no connection. The tests move `performance.now()` instead of waiting. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { type TestContext, test } from 'node:test';
import { promisify } from 'node:util';
import { freePorts, waitUntil } from '@quorate/testkit';
import { type ClientStore, connect } from '../src/index.js';
import { type Servers, startServers } from './servers.js';

interface Scene {
  readonly servers: Servers;
  readonly store: ClientStore;
  readonly warnings: readonly string[];
  /** Lets time jump, as for a process that was frozen. */
  readonly jump: (ms: number) => void;
  /** Lets time pass in steps, with a failed call after each. */
  readonly failFor: (ms: number) => Promise<void>;
}

async function setUp(t: TestContext, size: number, workers: number): Promise<Scene> {
  const servers = await startServers('quorate', { members: size });
  t.after(() => servers.stop());
  const store = await connect(servers.endpoints, { backoffMaxMs: 100 });
  t.after(() => store.close({ timeoutMs: 0 }));
  for (let n = 0; n < workers; n += 1) void store.queue(`q${n}`).work(() => {});
  await runsJob(store);

  const warnings: string[] = [];
  t.mock.method(process, 'emitWarning', (text: string, options?: { code?: string }) => {
    if (options?.code === 'QUORATE_CONNECT') warnings.push(text);
  });
  const now = performance.now.bind(performance);
  let aheadMs = 0;
  t.mock.method(performance, 'now', () => now() + aheadMs);

  const jump = (ms: number): void => void (aheadMs += ms);
  const failFor = async (ms: number): Promise<void> => {
    for (let passedMs = 0; passedMs <= ms; passedMs += 10_000) {
      if (passedMs > 0) jump(10_000);
      await assert.rejects(store.kv.get('a', { deadlineMs: 200 }));
    }
  };
  return { servers, store, warnings, jump, failFor };
}

async function runsJob(store: ClientStore): Promise<void> {
  const { id } = await waitUntil(() => store.queue('q0').add(''));
  await waitUntil(() =>
    store
      .queue('q0')
      .finished(id)
      .then(() => true),
  );
}

test('a store with a hundred workers warns once of each long outage, and then goes on', async (t) => {
  const { servers, store, warnings, failFor } = await setUp(t, 1, 100);
  for (const outages of [1, 2]) {
    await servers.member(0).kill('SIGKILL');
    await failFor(30_000);
    assert.equal(warnings.length, outages - 1);
    await failFor(120_000);
    assert.equal(warnings.length, outages);

    servers.member(0).start();
    await runsJob(store);
  }
  assert.match(warnings[0] ?? '', /no connection for a minute, .*: no endpoint can be reached: .*ECONNREFUSED/);
});

test('a failover and a rolling restart raise no warning, however long each member is down', async (t) => {
  const { servers, store, warnings, jump } = await setUp(t, 3, 1);
  for (const [position, signal] of (['SIGKILL', 'SIGTERM', 'SIGTERM'] as const).entries()) {
    await servers.member(position).kill(signal);
    for (let step = 0; step < 4; step += 1) {
      jump(20_000);
      await waitUntil(() => store.kv.put('a', ''));
    }
    servers.member(position).start();
    await waitUntil(async () => (await fetch(`http://${servers.endpoints[position]}/readyz`)).ok);
  }
  await runsJob(store);
  assert.deepEqual(warnings, []);
});

test('neither short outages nor the sleep of a laptop add up to a warning', async (t) => {
  const { servers, store, warnings, jump, failFor } = await setUp(t, 1, 1);
  for (let outage = 0; outage < 2; outage += 1) {
    await servers.member(0).kill('SIGKILL');
    await failFor(30_000);
    jump(8 * 3_600_000);
    await failFor(30_000);

    servers.member(0).start();
    await waitUntil(() => store.kv.put('a', ''));
  }
  assert.deepEqual(warnings, []);
});

test('an outage keeps no process alive', async () => {
  const [port] = await freePorts(1);
  const program = `const { Client } = await import('${new URL('../src/index.js', import.meta.url).href}');
    const client = new Client({ endpoints: ['127.0.0.1:${port}'] });
    await client.cluster.members({ deadlineMs: 300 }).catch(({ code }) => console.log(code));`;
  const ended = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program], {
    timeout: 30_000,
  });
  assert.deepEqual({ ...ended }, { stdout: 'unavailable\n', stderr: '' });
});
