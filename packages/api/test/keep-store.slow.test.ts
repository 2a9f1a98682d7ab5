/** Tests keepStore() and the adapters in the built package, with a real disk. */
import { execFile, spawnSync } from 'node:child_process';
import { rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { promisify } from 'node:util';
import { EtcdServers, QUORATE_ETCD } from '@quorate/testkit';
import { WITHOUT_NAMELESS_FILES, WITHOUT_SOCKET_FILES } from '@quorate/testkit/common/capabilities';
import { userFolder } from './user-folder.js';

/** Runs a command in a mount namespace of its own, with a disk of 200 MB at `disk`. */
const ON_SMALL_DISK = [
  'unshare',
  '-rm',
  'sh',
  '-c',
  'mkdir disk && mount -t tmpfs -o size=200m tmpfs disk && exec "$@"',
  'sh',
];
const WITHOUT_MOUNTS =
  spawnSync('unshare', ['-rm', 'mount', '-t', 'tmpfs', 'tmpfs', '/mnt']).status !== 0 && 'needs a mount namespace';

const PRELUDE = `
  import assert from 'node:assert/strict';
  import { existsSync, renameSync, rmSync, writeFileSync } from 'node:fs';
  import { createServer } from 'node:http';
  import { setTimeout as sleep } from 'node:timers/promises';
  import { promisify } from 'node:util';
  import { keepStore, open } from 'quorate';
  import { connect } from 'quorate/client';
  import { SessionStore } from 'quorate/express-session';
  import { createAdapter, createEmitter } from 'quorate/socket.io';
  import { testStore } from 'quorate/testing';
  import { storageDriver } from 'quorate/unstorage';
  import { Server } from 'socket.io';

  const dir = 'disk/data';
  const [warnings, runs] = [[], []];
  process.on('warning', (warning) => warnings.push(warning.message));

  async function until(condition) {
    while (!(await condition())) await sleep(20);
  }
  const succeeds = (promise) => promise.then(() => true, () => false);

  function loginAt(source) {
    const sessions = new SessionStore(source);
    return (user) => promisify(sessions.set).call(sessions, user, { cookie: {}, user });
  }

  const tasks = {
    mail: (store, signal) => store.queue('mail').work(() => void runs.push('mail'), { signal }),
    report: (store, signal) => store.schedule('report', '* * * * * *', () => void runs.push('report'), { signal, catchUp: true }),
    news: (store, signal) => store.channel('news').subscribe(() => void runs.push('news'), { signal }),
  };

  async function checkTasks(getStore) {
    runs.length = 0;
    const store = await getStore();
    await store.queue('mail').add(1);
    await until(async () => (await store.channel('news').publish('hello'), new Set(runs).size === 3));
  }

  async function fillDisk(store) {
    assert.throws(() => writeFileSync('disk/filler', Buffer.alloc(200 * 2 ** 20)), { code: 'ENOSPC' });
    await until(async () => !(await succeeds(store.kv.put('large', Buffer.alloc(2 ** 20), { deadlineMs: 3_000 }))));
  }`;

/** Runs the program, which must end by itself and without an error. */
async function check(t: TestContext, program: string, wrapper: readonly string[] = []): Promise<void> {
  const cwd = userFolder(['socket.io']);
  t.after(() => rmSync(cwd, { recursive: true, force: true }));
  writeFileSync(path.join(cwd, 'program.mjs'), PRELUDE + program);

  const [command, ...args] = [...wrapper, process.execPath, 'program.mjs'];
  await promisify(execFile)(command, args, { cwd, timeout: 90_000, killSignal: 'SIGKILL' });
}

for (const shared of [false, true]) {
  test(`requests, logins and tasks return after a full disk, with shared: ${shared}`, { skip: WITHOUT_MOUNTS }, (t) =>
    check(
      t,
      `const getStore = keepStore('shop', () => open({ dir, shared: ${shared} }), tasks);
      const login = loginAt(getStore);
      getStore.start();
      await login('ada');
      await checkTasks(getStore);

      await fillDisk(await getStore());
      await until(() => warnings.some((text) => text.includes('ENOSPC')));
      rmSync('disk/filler');

      await until(() => succeeds(login('bob')));
      await checkTasks(getStore);
      assert.equal((await (await getStore()).kv.range({ prefix: 'sess', countOnly: true })).count, 2);
      await getStore.close();`,
      ON_SMALL_DISK,
    ),
  );
}

test("after a stop, an adapter asks a program's own function again", { skip: WITHOUT_MOUNTS }, (t) =>
  check(
    t,
    `let store = await open({ dir });
    const [login, emitter] = [loginAt(() => store), createEmitter(() => store)];
    await Promise.all([login('ada'), emitter.emit('news')]);

    await fillDisk(store);
    await store.stopped;
    await assert.rejects(login('bob'), /the store has stopped/);
    rmSync('disk/filler');
    store = await open({ dir });

    await login('bob');
    await emitter.emit('news');
    await store.close();`,
    ON_SMALL_DISK,
  ),
);

test("Socket.IO and unstorage's watch() go on in the store that is opened again", { skip: WITHOUT_MOUNTS }, (t) =>
  check(
    t,
    `const getStore = keepStore('shop', () => open({ dir }));
    const [heard, changed] = [[], []];
    const io = new Server(createServer(), { adapter: createAdapter(getStore, { onGap: () => heard.push('gap') }) });
    io.on('news', () => heard.push('news'));
    const driver = storageDriver(getStore);
    await driver.watch((_, key) => changed.push(key));
    await io.fetchSockets();
    await driver.setItem('before', '1');
    await until(() => changed.length === 1);

    await fillDisk(await getStore());
    await until(() => warnings.some((text) => text.includes('ENOSPC')));
    rmSync('disk/filler');
    await until(() => succeeds(driver.setItem('after', '1')));

    await until(() => heard.includes('gap') && changed.length > 1);
    await createEmitter(getStore).serverSideEmit('news');
    await until(() => heard.includes('news'));
    assert.deepEqual([changed, await io.fetchSockets()], [['before', 'after'], []]);
    await io.close();
    await getStore.close();`,
    ON_SMALL_DISK,
  ),
);

test("an adapter never makes a program's own function open a stopped store again", { skip: WITHOUT_MOUNTS }, (t) =>
  check(
    t,
    `const opened = [];
    const login = loginAt(async () => opened[opened.push(await open({ dir })) - 1]);
    await login('ada');
    await fillDisk(opened[0]);
    await opened[0].stopped;
    await assert.rejects(login('bob'), /the store has stopped/);

    rmSync('disk/filler');
    await assert.rejects(login('bob'), /the store has stopped/);
    await opened[0].close();
    await (await open({ dir })).close();
    renameSync(dir, 'disk/moved');
    await assert.rejects(login('bob'), /the store has stopped/);
    assert.deepEqual([opened.length, existsSync(dir)], [1, false]);`,
    ON_SMALL_DISK,
  ),
);

test("an adapter's function may return a Proxy of the store", (t) =>
  check(
    t,
    `const store = testStore();
    const login = loginAt(() => new Proxy(store, {}));
    for (const user of ['ada', 'bob']) await login(user);
    assert.equal((await store.kv.range({ prefix: '' })).count, 2);`,
  ));

test('a moved directory is not opened again as an empty store', { skip: WITHOUT_NAMELESS_FILES }, (t) =>
  check(
    t,
    `const getStore = keepStore('shop', () => open({ dir }), tasks);
    let opens = 0;
    const login = loginAt(() => (opens++, getStore()));
    getStore.start();
    await login('ada');

    renameSync(dir, 'moved');
    await until(() => warnings.some((text) => text.includes('failed 2 times')));
    await assert.rejects(getStore(), { code: 'stopped', message: /has lost its files.*rescued/ });
    await assert.rejects(login('bob'), { code: 'stopped' });
    assert.deepEqual([opens, existsSync(dir + '/wal')], [1, false]);
    await getStore.close();`,
  ),
);

test('a directory that is moved after a full disk is not replaced by an empty store', { skip: WITHOUT_MOUNTS }, (t) =>
  check(
    t,
    `const getStore = keepStore('shop', () => open({ dir }));
    const first = await getStore();
    await first.kv.put('slot', 'taken');
    await fillDisk(first);
    await first.stopped;

    renameSync(dir, 'disk/moved');
    rmSync('disk/filler');
    await assert.rejects(getStore(), { code: 'stopped', message: /was moved or emptied/ });
    assert.ok(!existsSync(dir), 'a restart would serve an empty store');

    renameSync('disk/moved', dir);
    assert.equal(String((await (await getStore()).kv.get('slot')).value), 'taken');
    await getStore.close();`,
    ON_SMALL_DISK,
  ),
);

test('the mounted web page opens the store at its first request, and follows it', { skip: WITHOUT_MOUNTS }, (t) =>
  check(
    t,
    `const { expressPage } = await import('quorate/ui');
    const getStore = keepStore('shop', () => open({ dir }));
    const server = createServer(expressPage(getStore, { authorize: () => true })).listen(0, '127.0.0.1');
    await until(() => server.listening);
    assert.ok(!existsSync(dir));
    const url = 'http://127.0.0.1:' + server.address().port + '/api/1/work/problems';
    const headers = { 'content-type': 'application/json', 'quorate-ui': '1' };
    const request = () => fetch(url, { method: 'POST', headers, body: '{}' });
    assert.equal((await request()).status, 200);

    const first = await getStore();
    await fillDisk(first);
    await first.stopped;
    rmSync('disk/filler');
    assert.equal((await request()).status, 200);

    getStore.start();
    await getStore.close();
    assert.equal((await request()).status, 503);
    server.close();`,
    ON_SMALL_DISK,
  ),
);

test('the tasks start without a request, once the previous process releases the directory', (t) =>
  check(
    t,
    `const previous = await open({ dir });
    const getStore = keepStore('shop', () => open({ dir }), tasks);
    getStore.start();
    await until(() => warnings.some((text) => text.startsWith('the store of keepStore("shop") failed')));

    await previous.close();
    await until(() => runs.includes('report'));
    await getStore.close();`,
  ));

test("after close(), an adapter follows keepStore() to the next test's store, but asks no other function", (t) =>
  check(
    t,
    `const getStore = keepStore('shop', () => testStore());
    const [kept, other] = [loginAt(getStore), loginAt(() => getStore())];
    await Promise.all([kept('ada'), other('ada')]);
    await getStore.close();

    await kept('bob');
    await assert.rejects(other('bob'), /the store is closed/);

    getStore.start();
    await getStore.close();
    await assert.rejects(kept('late'), { code: 'stopped' });`,
  ));

test('a client and a shared store run the same tasks, and reopen after close()', {
  skip: WITHOUT_SOCKET_FILES,
}, async (t) => {
  const servers = await EtcdServers.start({ command: QUORATE_ETCD });
  t.after(() => servers.stop());
  await check(
    t,
    `const client = await import('quorate/client');
    for (const getStore of [
      client.keepStore('client', () => connect(${JSON.stringify(servers.endpoints)}), tasks),
      keepStore('shared', () => open({ dir, shared: true }), tasks),
    ]) {
      for (let round = 0; round < 2; round++) {
        getStore.start();
        await checkTasks(getStore);
        await getStore.close();
      }
    }
    assert.deepEqual(warnings, []);`,
  );
});
