/** `make test-vendure`: fails members and workers under a real Vendure, while it fills carts and rebuilds its index. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { after, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from '@quorate/client';
import { startCluster } from '../common/support.js';
import { Deployment, PRODUCTS, ready, TIMEOUT_MS } from './deployment.js';
import { Session, shopping } from './shoppers.js';

interface Job {
  readonly id: string;
  readonly state: string;
  readonly progress: number;
  readonly isSettled: boolean;
}

const cluster = await startCluster({ size: 3 });
const store = await connect({ endpoints: cluster.addresses(), callTimeoutMs: TIMEOUT_MS });
const indexing = store.queue('vendure/queues/update-search-index');
const deployment = new Deployment(cluster);
const addresses = (): string[] => deployment.servers.map(({ address }) => address);
let admin: Session;

/** Each function begins a failure, and returns the function that ends it. */
const FAILURES: Record<string, (jobId: string) => Promise<() => Promise<void>>> = {
  'a killed leader': async () => {
    const leader = await cluster.leader();
    await leader.kill();
    return () => cluster.leader().then(() => leader.start());
  },
  'a frozen leader': async () => {
    const leader = await cluster.leader();
    leader.pause();
    return () => sleep(8_000).then(() => leader.resume());
  },
  'a killed worker': async (jobId) => {
    const job = await indexing.get(jobId);
    const worker = deployment.workers.find(({ pid }) => job?.process?.match(/\d+$/)?.[0] === String(pid));
    assert.ok(worker, `no worker is ${job?.process}`);
    await worker.kill();
    return () => {
      worker.start();
      return ready(worker, worker.logPosition);
    };
  },
  '15 s without a quorum': async () => {
    const members = [await cluster.leader(), await cluster.follower()];
    await Promise.all(members.map((member) => member.kill()));
    return async () => {
      await sleep(15_000);
      for (const member of members) member.start();
    };
  },
};

/** Unlike waitUntil(), this function fails at the first error, because Vendure must serve every request. */
async function until(what: string, condition: () => Promise<boolean>): Promise<void> {
  const deadline = performance.now() + TIMEOUT_MS;
  while (!(await condition())) {
    assert.ok(performance.now() < deadline, `timed out waiting until ${what}`);
    await sleep(200);
  }
}

const jobOf = (id: string) => admin.call<Job>(`{ job(jobId: "${id}") { state progress isSettled error } }`);
const totalOf = async (list: string) =>
  (await admin.call<{ totalItems: number }>(`{ ${list} { totalItems } }`)).totalItems;

async function assertState(id: string, state: string): Promise<void> {
  const job = await jobOf(id);
  assert.equal(job.state, state, JSON.stringify(job));
}

async function reindexThrough(fail: (typeof FAILURES)[string], newName: string): Promise<void> {
  const { id } = await admin.call<Job>('mutation { reindex { id } }');
  await until('the reindex reports progress', () => jobOf(id).then((job) => job.progress > 0 || job.isSettled));
  await assertState(id, 'RUNNING');

  // A changed product makes Vendure add a job that no request waits for.
  const change = `{ id: 3, translations: [{ languageCode: en, name: "${newName}" }] }`;
  const recover = await fail(id);
  await Promise.all([recover(), admin.call(`mutation { updateProduct(input: ${change}) { id } }`)]);
  await cluster.waitReady();

  await until('the reindex ends', async () => (await jobOf(id)).isSettled);
  await assertState(id, 'COMPLETED');
  await until('the new name is found', async () => (await totalOf(`search(input: { term: "${newName}" })`)) === 1);
  assert.equal(await totalOf('search(input: {})'), PRODUCTS);
}

async function cachedSessions(): Promise<number> {
  const { keyValues } = await store.kv.range({ prefix: 'vendure/cache/' });
  return keyValues.filter(({ key }) => key.includes('session')).length;
}

before(async () => {
  await deployment.start();
  admin = new Session(addresses(), 'admin');
  await admin.call('mutation { login(username: "admin", password: "only-for-tests") { __typename } }');
});

after(async () => {
  await deployment.stop();
  await store.close();
  await cluster.stop();
});

for (const [at, [name, fail]] of Object.entries(FAILURES).entries()) {
  test(`Vendure loses no carts and finishes reindexing despite ${name}`, async (t) => {
    t.after(() => {
      for (const one of deployment.processes) assert.ok(one.isRunning, one.logText(40));
    });

    const { carts, lost } = await shopping(addresses(), () => reindexThrough(fail, `renamed${at}`));
    t.diagnostic(`${lost} of ${carts} carts lost`);
    assert.equal(lost, 0);
  });
}

test('creating a role invalidates cached sessions', async () => {
  assert.ok((await cachedSessions()) > 1);

  await admin.call('mutation { createRole(input: { code: "clerk", description: "", permissions: [] }) { id } }');
  await until("only the administrator's session may be left", async () => (await cachedSessions()) <= 1);
});

test('an administrator lists, cancels and removes jobs', async () => {
  const { id } = await admin.call<Job>('mutation { reindex { id } }');
  await until('the reindex runs', async () => (await jobOf(id)).state === 'RUNNING');
  assert.equal((await admin.call<Job>(`mutation { cancelJob(jobId: "${id}") { state } }`)).state, 'CANCELLED');
  assert.equal(await jobOf(id), null);

  const completed = await totalOf('jobs(options: { filter: { state: { eq: "COMPLETED" } } })');
  assert.ok(completed > 0);
  assert.equal(await admin.call('mutation { removeSettledJobs }'), completed);
  assert.equal(await totalOf('jobs'), 0);
});

test('the NestJS provider from the guide writes a key and does not prevent the process from exiting', () => {
  const compiled = readFileSync(path.join(cluster.folder, 'nestjs.mjs'), 'utf8');
  const input = compiled.replace('localhost:2379', cluster.member('node1').address);
  const output = execFileSync(process.execPath, ['--input-type=module'], {
    cwd: cluster.folder,
    input,
    env: {},
    timeout: TIMEOUT_MS,
  });
  assert.equal(String(output), '1\n');
});

test('all processes exit on SIGTERM, and the workers deregister from their queue', async () => {
  // A worker that lost its lease in the outage may be listed twice until that lease expires.
  await until('two workers are listed', async () => (await indexing.workers()).length === 2);

  for (const one of deployment.processes) void one.kill('SIGTERM');
  for (const one of deployment.processes) await one.waitExit(TIMEOUT_MS);

  assert.deepEqual(await indexing.workers(), []);
});
