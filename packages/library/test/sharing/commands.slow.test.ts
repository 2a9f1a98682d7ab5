/** Tests the commands and the web page on a shared directory. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdirSync, readdirSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { EXIT } from '@quorate/cli/common/io';
import { open } from '@quorate/member';
import { expressPage, type PageOptions } from '@quorate/server/page';
import { waitUntil } from '@quorate/testkit';
import { quorate } from '@quorate/testkit/servers/command-line';
import { addUsers, PageClient } from '@quorate/testkit/servers/page-calls';
import type { SharedStore } from '../../src/sharing/types.js';
import { Scene, textAt } from './support.js';

const PAUSE = ['queue/change', { name: 'mail', change: 'pause' }] as const;

async function mounted(t: TestContext, store: SharedStore, options?: PageOptions<unknown>): Promise<PageClient> {
  const server = createServer(expressPage(store, options));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close().closeAllConnections());
  return new PageClient(`http://127.0.0.1:${(server.address() as AddressInfo).port}/`);
}

test("CLI commands accept a shared store's directory or socket, and report unsupported operations", async (t) => {
  const scene = new Scene(t);
  const { dir } = scene;
  const store = await scene.open();
  await store.queue('mail').add(1);
  for (const endpoint of [dir, `unix:${dir}`, `unix://${dir}/host/socket`, `./${path.relative('.', dir)}`]) {
    assert.match((await quorate(['queue', 'list', '-e', endpoint])).out, /mail/, endpoint);
  }
  const env = { QUORATE_ENDPOINTS: dir, QUORATE_USER: 'anna', QUORATE_PASSWORD: 'for a server' };
  assert.deepEqual(await quorate(['put', 'a', 'first'], env), { code: 0, out: 'created\n', err: '' });
  assert.equal(await textAt(store, 'a'), 'first');
  assert.match((await quorate(['history', 'a'], env)).out, /^\d+ +put/m);
  assert.match((await quorate(['status'], env)).out, /leader/);

  const empty = path.join(scene.root, 'empty');
  mkdirSync(empty);
  for (const [words, code, message] of [
    [['user', 'list', '-e', dir], EXIT.failed, /requires a server/],
    [['snapshot', 'save', path.join(empty, 'saved'), '-e', dir], EXIT.failed, /requires a server/],
    [['member', 'remove', '1', '-e', dir], EXIT.failed, /requires a server/],
    [['get', 'a', '-e', dir, '--user', 'anna:secret'], EXIT.usage, /--user cannot be used with a shared directory/],
    [['get', 'a', '-e', dir, '-e', dir], EXIT.usage, /the only endpoint/],
    [['get', 'a', '-e', `${dir}x`], EXIT.usage, /does not exist/],
    [['get', 'a', '-e', process.execPath], EXIT.usage, /neither a shared data directory nor/],
    [['get', 'a', '-e', empty], EXIT.unavailable, /no process has .* open/],
  ] as const) {
    const ran = await quorate(words);
    assert.match(ran.err, message);
    assert.equal(ran.code, code, ran.err);
  }
  assert.deepEqual(readdirSync(empty), []);
});

test('CLI commands time out if the host process was killed and left its socket behind', {
  timeout: 20_000,
}, async (t) => {
  const scene = new Scene(t);
  const { child, exited } = await scene.run('console.log(); setInterval(() => {}, 1000);');
  child.kill('SIGKILL');
  await exited;
  for (const words of ['queue list', 'user list', 'watch a', 'lock a', 'elect a']) {
    const { code, err } = await quorate([...words.split(' '), '-e', scene.dir, '--timeout', '200ms']);
    assert.match(err, /connection refused|ECONNREFUSED/, words);
    assert.equal(code, EXIT.unavailable, words);
  }
});

test('a CLI command continues after another process takes over as host, even with a long directory path', async (t) => {
  const scene = new Scene(t);
  const dir = path.join(scene.root, process.platform === 'linux' ? 'long'.repeat(30) : 'data');
  const [host, guest] = [await scene.open({ dir }), await scene.open({ dir })];
  const held = await guest.lock('report');
  const ran = quorate(['lock', 'report', '-e', dir, '--', process.execPath, '-e', '']);
  await waitUntil(async () => (await guest.kv.range({ prefix: 'report/' })).count === 2, 'the command to wait');
  await host.close();
  await held.release();
  assert.equal((await ran).code, 0, (await ran).err);
});

test('a web UI served by a non-host process enforces authorization and still works after the host closes', async (t) => {
  const scene = new Scene(t);
  const alone = await open({ dir: scene.dir });
  await addUsers(alone);
  await alone.close();
  const [host, guest] = [await scene.open(), await scene.open()];
  await guest.queue('mail').add(1);

  // The directory's users must not open the page: the host would take every visitor for the owner.
  const undecided = await mounted(t, guest);
  assert.equal(await undecided.with({ 'x-forwarded-for': '192.0.2.1' }).outcome('session'), '403 permission-denied');
  assert.equal(await undecided.outcome(...PAUSE), '403 permission-denied');
  const reader = await mounted(t, guest, { authorize: () => 'read-only', name: 'shop' });
  const { isReadOnly, environment } = await reader.call('session');
  assert.deepEqual([isReadOnly, environment.name], [true, 'shop']);
  assert.equal(await reader.outcome(...PAUSE), '403 read-only');

  const page = await mounted(t, guest, { authorize: () => true });
  const stream = await page.stream('stream');
  await stream.next();
  await host.close();
  while ((await stream.next()) !== undefined);
  await waitUntil(() => guest.isHost, 'the takeover');
  await page.call(...PAUSE);
  assert.equal((await guest.kv.range({ key: 'mail/.queue/paused' })).count, 1);
  await guest.close();
  assert.equal(await page.outcome('session'), '503 unavailable');
});
