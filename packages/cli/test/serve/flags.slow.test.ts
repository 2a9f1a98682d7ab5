/** Starts real members with the plain flags, and checks that each variable's name is still a flag. */
import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { settingKeys, settings } from '@quorate/server/config';
import { freePorts, waitUntil } from '@quorate/testkit';

const PROGRAMS = fileURLToPath(new URL('../../../../server/dist/programs/', import.meta.url));
const BIN = path.join(PROGRAMS, 'quorate.js');

function workplace(t: TestContext) {
  const cwd = mkdtempSync(path.join(tmpdir(), 'quorate-flags-'));
  const stops: (() => Promise<unknown>)[] = [];
  t.after(async () => {
    await Promise.all(stops.map((stop) => stop()));
    rmSync(cwd, { recursive: true, force: true });
  });
  const run = (line: string) =>
    spawnSync(process.execPath, [BIN, ...line.split(' ')], { cwd, encoding: 'utf8', timeout: 60_000 });
  const start = (line: string, bin = BIN, env = {}) => {
    const child = spawn(process.execPath, [bin, ...line.split(' ')], { cwd, env: { ...process.env, ...env } });
    const closed = once(child, 'close');
    let log = '';
    child.stderr.on('data', (chunk) => (log += chunk));
    const stop = () => (child.kill(), closed);
    stops.push(stop);
    const logged = (text: string) => waitUntil(() => log.includes(text), text, { timeoutMs: 60_000 });
    return { stop, logged, ready: () => logged('"msg":"ready"'), lines: () => log.trim().split('\n') };
  };
  return { run, start };
}

test('a member started with only --name, --data-dir and --listen can later be expanded into a cluster', async (t) => {
  const { run, start } = workplace(t);
  const [a, b, peerA, peerB] = (await freePorts(4)).map((port) => `127.0.0.1:${port}`);
  const alone = `serve --name a --data-dir a --listen ${a}`;
  const joining = `serve --name b --data-dir b --listen ${b} --peer-listen ${peerB} --join ${a}`;
  const single = start(alone);
  await single.ready();
  assert.equal(run(`put colour blue -e ${a}`).status, 0);
  assert.match(run(joining).stderr, /runs alone, without a peer port: restart it with --peer-listen/);
  const added = await fetch(`http://${a}/v3/cluster/member/add`, {
    method: 'POST',
    body: JSON.stringify({ peerURLs: [`http://${peerB}`] }),
  });
  assert.match(await added.text(), /runs alone, without a peer port/);
  await single.logged('creating a new store, which runs alone');
  await single.stop();

  const members = [start(`${alone} --peer-listen ${peerA} --join ${a},${b}`), start(joining)];
  await Promise.all(members.map((member) => member.ready()));
  assert.equal(run(`get colour -e ${b}`).stdout, 'blue\n');
  assert.match(run(`get colour -e ${peerB} --timeout 2s`).stderr, /or this is its peer port/);
  assert.match(run(`get colour -e https://${b} --timeout 2s`).stderr, /the server does not speak TLS/);
  await Promise.all(members.map((member) => member.stop()));

  const forgotten = run(alone);
  assert.equal(forgotten.status, 1);
  assert.match(forgotten.stderr, /belongs to a cluster of 2 members: specify --peer-listen/);
});

test('a member that finds no existing cluster to join explains how to bootstrap one', async (t) => {
  const [a, peer] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  const line = `serve --name a --data-dir a --listen ${a} --peer-listen ${peer} --join ${a} --service-raft-timeout 1s`;
  assert.match(workplace(t).run(line).stderr, /to create a new cluster, start every member with --bootstrap-expect/);
});

test('every setting can also be passed as a flag named after its environment variable', (t) => {
  const { run } = workplace(t);
  const errorsWith = (flagOf: (key: (typeof settingKeys)[number]) => string) =>
    run(`serve ${settingKeys.map((key) => `--${flagOf(key)}=\u0001`).join(' ')}`).stderr;
  const plain = errorsWith((key) => settings[key].flag);
  assert.match(plain, /QUORATE_LISTEN \(flag --listen\): invalid value/);
  assert.match(plain, /QUORATE_LOG_LEVEL \(flag --log-level\): invalid value/);
});

test('a repeated flag collects all values for a list setting, and otherwise uses the last value', (t) => {
  const lists =
    '--join a:1,b:1 --join b:1,c:1 --http-hosts * --http-hosts a --http-hosts b --http-origins http://a --http-origins http://b';
  const { stdout } = workplace(t).run(
    `serve --name x --name a --data-dir a --listen a:1 --peer-listen a:2 --trusted-network ${lists} --print-config`,
  );
  assert.match(stdout, /^QUORATE_JOIN +a:1,b:1,c:1 /m);
  assert.match(stdout, /^QUORATE_HTTP_HOSTS +a,b /m);
  assert.match(stdout, /^QUORATE_HTTP_ORIGINS +http:..a,http:..b /m);
  assert.match(stdout, /^QUORATE_NAME +a /m);
  assert.match(stdout, /^QUORATE_ADVERTISE +a:1 +from QUORATE_LISTEN$/m);
});

test('serve --help lists the most common flags first', (t) => {
  const { run } = workplace(t);
  const flags = [...run('serve --help').stdout.matchAll(/^ {2}(--[\w-]+)/gm)].map(([, flag]) => flag);
  assert.deepEqual(flags.slice(0, 5), ['--name', '--data-dir', '--listen', '--peer-listen', '--join']);
  const { stderr } = run('serve --name a --data-dir a --listen a:1 --join b:1');
  assert.match(stderr, /^quorate: QUORATE_PEER_LISTEN \(--peer-listen\) is required/m);
});

test('configuration warnings are written to the JSON log regardless of the log level', async (t) => {
  const { start } = workplace(t);
  const [client, peer] = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`);
  const urls = `--listen-client-urls ${client} --advertise-client-urls ${client} --listen-peer-urls ${peer}`;
  const etcd = start(`${urls} --enable-pprof`, path.join(PROGRAMS, 'quorate-etcd.js'));
  const own = start('serve --name a --data-dir a --listen 127.0.0.1:0 --log-level error', BIN, {
    OPTIONS: 'QUORATE_TLS_DIR=certificates',
  });
  for (const [member, text] of [
    [etcd, '--enable-pprof'],
    [own, "is part of another variable's value"],
  ] as const) {
    await member.logged(text);
    await member.stop();
    const lines = member.lines().map((line) => JSON.parse(line) as { level: string; msg: string });
    assert.equal(lines.find(({ msg }) => msg.includes(text))?.level, 'warn');
  }
});
