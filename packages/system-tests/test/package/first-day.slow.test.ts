/**
 * Uses the installed package as on a first day, on any system. `make test-windows` installs it beforehand, in
 * FIRST_DAY_PROJECT.
 */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, readdirSync, readFileSync, watch, writeFileSync } from 'node:fs';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { fileURLToPath, pathToFileURL } from 'node:url';
import type { connect } from '@quorate/client';
import type { open } from '@quorate/library/sharing/open';
import { freePorts, ProcessCluster, waitUntil } from '@quorate/testkit';
import { WITHOUT_LITERAL_PERCENT, WITHOUT_SHELL, WITHOUT_TREE_KILL } from '@quorate/testkit/common/capabilities';
import { NodeProcess } from '../common/node-process.js';
import { installApplication } from './application.js';

const PACK = fileURLToPath(new URL('../../../../../tools/dist/pack.js', import.meta.url));

let project = '';

function at(...names: readonly string[]): string {
  return path.join(project, ...names);
}

function installed(name: string): string {
  return at('node_modules', 'quorate', 'dist', 'programs', `${name}.js`);
}

function node(t: TestContext, args: readonly string[], env: NodeJS.ProcessEnv = {}): NodeProcess {
  // A killed `quorate dev` leaves its temporary directory behind.
  return new NodeProcess(t, args, { cwd: project, env: { ...process.env, TMPDIR: project, TEMP: project, ...env } });
}

function quorate(t: TestContext, ...args: readonly string[]): NodeProcess {
  return node(t, [installed('quorate'), ...args]);
}

async function outputOf(running: NodeProcess, code = 0): Promise<string> {
  assert.equal(await running.ended, code, running.output);
  return running.output.trim();
}

/**
 * Writes a script for the system's shell that runs JavaScript in a child process. Returns the script's path without
 * `.cmd`.
 */
function script(name: string, code: string): string {
  const command = `"${process.execPath}" "${name}.cjs"`;
  writeFileSync(at(`${name}.cjs`), code);
  if (WITHOUT_SHELL) writeFileSync(at(`${name}.cmd`), `@${command} %*\r\n`);
  else writeFileSync(at(name), `#!/bin/sh\n${command} "$@"\nexit\n`, { mode: 0o755 });
  return at(name);
}

async function embed(day: TestContext, library: { readonly open: typeof open }): Promise<void> {
  await day.test('the data directory lock blocks a second open() but does not block file watchers', async (t) => {
    const dir = at('données', 'deep '.repeat(30).trim(), 'deeper '.repeat(20).trim());
    const store = await library.open({ dir });
    t.after(() => store.close());
    for (const file of readdirSync(dir, { withFileTypes: true }).filter((one) => one.name.startsWith('lock-'))) {
      watch(path.join(dir, file.name)).close();
      // Only newer versions of Node.js open the file that they watch.
      if (file.isFile()) readFileSync(path.join(dir, file.name));
    }
    await assert.rejects(library.open({ dir }), /already open.*"Survive reloads"/);
  });

  await day.test('acknowledged writes survive a process kill followed by a backup and restore', async (t) => {
    const counter = node(t, ['counter.mjs', 'counted']);
    await counter.prints(/counted 40\./);
    await counter.kill();
    const url = pathToFileURL(at('my backup')).href;
    mkdirSync(at('my backup'));
    const store = await library.open({
      dir: at('counted'),
      backup: { url, keyFile: 'none', intervalMs: 100 },
      restore: 'if-empty',
    });
    const count = await store.kv.increment('count');
    await store.close();
    assert.ok(count > counter.output.split('.').length - 1);
    await outputOf(quorate(t, 'backup', 'restore', '--url', url, '--latest', '--data-dir', 'restored'));
    const restored = await library.open({ dir: at('restored'), backup: 'none' });
    t.after(() => restored.close());
    assert.equal(await restored.kv.increment('count'), count + 1);
  });

  await day.test('open() explains how to run under the Node.js permission model', async (t) => {
    const known = process.allowedNodeEnvironmentFlags;
    const model = known.has('--permission') ? '--permission' : '--experimental-permission';
    const flags = [
      model,
      '--allow-fs-read=*',
      '--allow-fs-write=*',
      ...['--allow-net'].filter((flag) => known.has(flag)),
    ];
    const counter = node(t, [...flags, 'counter.mjs', 'restricted'], { NODE_OPTIONS: '' });
    const [first] = await counter.prints(/counted 1|StoreError: .*\r?\n/);
    if (first === 'counted 1') t.skip('needs a Node.js whose permission model forbids syncing');
    else assert.match(first, /under --permission: start without that flag/);
  });
}

async function useCommands(day: TestContext, client: { readonly connect: typeof connect }): Promise<void> {
  const [, address = ''] = await quorate(day, 'dev', '--port', '0').prints(/serves at (\S+)\. /);
  const store = await client.connect(address);
  day.after(() => store.close());
  const locked = (t: TestContext, ...command: readonly string[]): NodeProcess =>
    quorate(t, 'lock', 'job', '-e', address, '--', ...command);

  await day.test('"quorate dev" serves keys, the web UI, metrics and snapshots', async (t) => {
    await outputOf(quorate(t, 'put', 'café', '☕', '-e', address));
    assert.match(await outputOf(quorate(t, 'export', 'caf', '-e', address)), /☕/);
    assert.equal(String((await store.kv.get('café'))?.value), '☕');
    assert.match(await (await fetch(`http://${address}/ui/`)).text(), /<html/);
    assert.match(await (await fetch(`http://${address}/metrics`)).text(), /^os_fd_limit \d+$/m);
    await outputOf(quorate(t, 'snapshot', 'save', 'first day.db', '-e', address));
  });

  await day.test('a streaming command exits when its output pipe is closed', async (t) => {
    for (const command of [
      ['watch', 'café', '--revision', '1'],
      ['elect', '--listen', 'chair'],
    ]) {
      const follower = quorate(t, ...command, '-e', address);
      follower.child.stdout.destroy();
      await waitUntil(() => follower.child.exitCode !== null, `${command[0]} has ended`);
      assert.equal(await outputOf(follower), '');
    }
  });

  await day.test('"quorate lock" can run npm as its command', async (t) => {
    assert.match(await outputOf(locked(t, 'npm', '--version')), /^\d+\.\d+/m);
  });

  const echo = script('echo words', 'console.log(JSON.stringify(process.argv.slice(2))); process.exitCode = 7;');
  for (const [words, skip] of [
    [['plain', '', 'two words', 'a&b|c>d^', '"&echo injected', 'my folder\\', '!PATH!'], false],
    [['%PATH%', '100%'], WITHOUT_LITERAL_PERCENT],
  ] as const) {
    await day.test(
      `"quorate lock" passes the arguments ${words.join(' ')} to a script unchanged`,
      { skip },
      async (t) => {
        assert.equal(await outputOf(locked(t, echo, ...words), 7), JSON.stringify(words));
      },
    );
  }

  await day.test('"quorate lock" terminates its command or prints a warning when the lock is lost', async (t) => {
    const holder = locked(
      t,
      script(
        'job',
        "console.log('holding', process.env.QUORATE_LOCK_KEY, process.pid); setTimeout(() => console.log('survived'), 60_000);",
      ),
    );
    const [, key = '', pid] = await holder.prints(/holding (\S+) (\d+)\n/);
    await store.kv.delete(key);
    await holder.prints(WITHOUT_TREE_KILL ? /may still be running without the lock/ : /so the command was terminated/);
    if (WITHOUT_TREE_KILL) process.kill(Number(pid));
    await t.test('the child process has exited', { skip: WITHOUT_TREE_KILL }, async () => {
      // The output stays open for as long as the program runs.
      assert.doesNotMatch(await outputOf(holder, 1), /survived/);
    });
  });
}

async function operate(day: TestContext, client: { readonly connect: typeof connect }): Promise<void> {
  await day.test('generating a certificate never overwrites a file whose name differs only in case', async (t) => {
    await outputOf(quorate(t, 'certificates', '--client', 'shop'));
    const before = readFileSync(at('certificates', 'shop.crt'), 'utf8');
    const ignoresCase = existsSync(at('certificates', 'Shop.crt'));
    const output = await outputOf(quorate(t, 'certificates', '--client', 'Shop'), ignoresCase ? 2 : 0);
    assert.match(output, ignoresCase ? /Shop.crt would replace shop.crt/ : /made certificates for Shop/);
    assert.equal(readFileSync(at('certificates', 'shop.crt'), 'utf8'), before);
  });

  await day.test('a member serves requests with the generated certificates', async (t) => {
    const [address = '', peer] = (await freePorts(2)).map((port) => `localhost:${port}`);
    const tls = { QUORATE_TLS_DIR: at('certificates') };
    const member = {
      SERVER_ADDRESS: address,
      SERVICE_RAFT_ADDR: peer,
      SERVICE_RAFT_NODE_ID: 'node1',
      SERVICE_RAFT_LEADER: 'true',
      SERVICE_RAFT_STORE_DIR: 'secured',
      QUORATE_ROOT_CERTIFICATE: 'true',
    };
    await node(t, [installed('quorate'), 'serve'], { ...tls, ...member }).prints(/\bready\b/);
    await outputOf(node(t, [installed('quorate'), 'put', 'a', 'b', '-e', address], tls));
  });

  await day.test('a three-member cluster keeps working when its leader is killed and restarted', async (t) => {
    const cluster = await ProcessCluster.start({
      size: 3,
      command: () => [process.execPath, installed('quorate'), 'serve'],
    });
    t.after(() => cluster.stop());
    const store = await client.connect(cluster.addresses().join());
    t.after(() => store.close());
    await store.kv.increment('count');
    const leader = await cluster.leader();
    await leader.kill();
    await cluster.leader();
    assert.equal(await store.kv.increment('count'), 2);
    leader.start();
    await cluster.waitConverged();
  });

  await day.test('the package tarball can be built in a path that contains a space', async (t) => {
    mkdirSync(at('my clone', 'dist'), { recursive: true });
    const packing = node(t, [PACK, at('my clone')]);
    await outputOf(packing);
    assert.match(readdirSync(at('my clone', 'archives')).join(), /^quorate-[^,]+\.tgz$/);
  });
}

test('the installed package works as a library, a command-line tool and a server', async (t) => {
  project = process.env['FIRST_DAY_PROJECT'] ?? (await installApplication(t, 'first-day'))?.folder ?? '';
  if (project === '') return;
  const library = (await import(pathToFileURL(installed('index')).href)) as { open: typeof open };
  const client = (await import(pathToFileURL(installed('client')).href)) as { connect: typeof connect };
  await t.test('the package works as an embedded library', (day) => embed(day, library));
  await t.test('the package works as a command-line tool', (day) => useCommands(day, client));
  await t.test('the package works as a server', (day) => operate(day, client));
});
