/** Tests the guide's ways to start an application before its store, with the code on its pages. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, rmSync } from 'node:fs';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { open } from '@quorate/member';
import { EtcdServers, QUORATE_ETCD, waitUntil } from '@quorate/testkit';
import { userFolder } from './user-folder.js';

function snippetOf(heading: string): string {
  const page = readFileSync(new URL('../../../../docs/guide/production.md', import.meta.url), 'utf8');
  const section = page.split(/^## /m).find((text) => text.startsWith(`${heading}\n`)) ?? '';
  return /```ts\n([^]*?)```/.exec(section)?.[1] ?? assert.fail(`"${heading}" has no code`);
}

/**
 * Makes each adapter for `source`, sees a call of each fail, prints `down`, and repeats the calls until they succeed.
 */
const ADAPTERS = `
  import assert from 'node:assert/strict';
  import { setTimeout as sleep } from 'node:timers/promises';
  import { promisify } from 'node:util';
  import { RateLimitStore } from 'quorate/express-rate-limit';
  import { SessionStore as Express } from 'quorate/express-session';
  import { SessionStore as Fastify } from 'quorate/fastify-session';
  import { KeyvStore } from 'quorate/keyv';
  import { storageDriver } from 'quorate/unstorage';
  const [limits, keyv, driver] = [new RateLimitStore(source, { prefix: 'rate-limit/' }), new KeyvStore(source), storageDriver(source)];
  calls.push(() => limits.increment('a'), () => keyv.set('a', 'b', 60_000), () => driver.setItem('a', 'b'));
  for (const sessions of [new Express(source), new Fastify(source)])
    calls.push(promisify((done) => sessions.set('a', { cookie: {} }, done)));
  await Promise.all(calls.map((call) => assert.rejects(call, (error) => 'kind' in error)));
  console.log('down');
  for (const call of calls) while (!(await call().then(() => true, () => sleep(50))));`;

/** Runs the program, and calls `bringStore` once the program has missed its store. */
async function check(t: TestContext, cwd: string, program: string, bringStore: () => Promise<unknown>): Promise<void> {
  const child = spawn(process.execPath, ['--input-type=module', '-e', program], {
    cwd,
    env: { ...process.env, DATA_DIR: path.join(cwd, 'data') },
  });
  const closed = once(child, 'close');
  t.after(async () => {
    child.kill('SIGKILL');
    await closed;
    rmSync(cwd, { recursive: true, force: true });
  });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text: Buffer) => (output += text.toString()));
  try {
    await waitUntil(() => output.includes('down\n') || child.exitCode !== null);
  } finally {
    await bringStore();
  }
  await waitUntil(() => child.exitCode !== null);
  assert.equal(child.exitCode, 0, output);
}

test('getStore() and the adapters work once the previous process releases the data directory', async (t) => {
  const cwd = userFolder();
  const previous = await open({ dir: path.join(cwd, 'data') });
  const program = `import { keepStore, open } from 'quorate';
    const getStore = keepStore('late', () => open({ dir: process.env.DATA_DIR }));
    const [source, calls] = [getStore, [getStore]];
    ${ADAPTERS}
    await getStore.close();`;
  await check(t, cwd, program, () => previous.close());
});

test('a program that starts before the cluster can use the store once the cluster is up', async (t) => {
  const servers = await EtcdServers.create({ command: QUORATE_ETCD });
  t.after(() => servers.stop());
  const program = `${snippetOf('Start without the store').replace("['localhost:2379']", `${JSON.stringify(servers.endpoints)}, callTimeoutMs: 1_000`)}
    const begun = [
      (done) => store.watch({ prefix: '' }).batches().next().then(done),
      (done) => storageDriver(store).watch(() => {}).then(done),
      (done) => store.lock('lock', done),
      (done) => store.lead('election', done),
      (done) => store.queue('queue').work(done),
      (done) => store.schedule('schedule', '* * * * * *', done),
    ].map((begin) => new Promise((done, fail) => begin(() => done()).catch(fail)));
    const source = store;
    const calls = [
      () => store.queue('queue').add(1),
      () => store.cache({ prefix: 'a', deadlineMs: 1_000 }),
      () => store.rateLimit('a', { count: 1, perMs: 1_000 }),
    ];
    ${ADAPTERS}
    await Promise.all(begun);
    await store.close();`;
  await check(t, userFolder(), program, async () => servers.members[0]?.start());
});
