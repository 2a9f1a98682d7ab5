/** Tests the server on Deno and Bun, if they are installed. */

import assert from 'node:assert/strict';
import { execFile, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { it } from 'node:test';
import { promisify } from 'node:util';
import { waitUntil } from '@quorate/testkit';
import { skipWithout } from '@quorate/testkit/common/tools';
import { freePorts } from '@quorate/testkit/processes/free-ports';
import { runEtcd } from '@quorate/testkit/servers/server';
import { expectStatus, serveCommand, startCluster } from '../common/support.js';

const [, ...SERVE] = serveCommand();

it('the server runs on Deno', { skip: skipWithout('deno') }, async () => {
  const cluster = await startCluster({ size: 1 }, () => ['deno', 'run', '--allow-all', ...SERVE]);
  try {
    const member = cluster.member('node1');
    const before = (await member.status())?.revision ?? 0;
    expectStatus(await member.call({ method: 'PUT', path: '/key/a', body: { value: 'b' } }), 201);
    expectStatus(await member.call({ method: 'GET', path: '/key/a' }), 200);
    assert.equal((await member.status())?.revision, before + 1);
    assert.deepEqual(await member.kill('SIGTERM'), { code: 0, signal: null });
    member.start();
    await member.waitReady();
    expectStatus(await member.call({ method: 'GET', path: '/key/a' }), 200);
  } finally {
    await cluster.stop();
  }
});

it('quorate-etcd starts on Deno', { skip: skipWithout('deno') }, async (t) => {
  const cwd = mkdtempSync(path.join(tmpdir(), 'quorate-deno-'));
  const [client, peer] = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`);
  const flags = [`--listen-client-urls=${client}`, `--advertise-client-urls=${client}`, `--listen-peer-urls=${peer}`];
  const program = path.join(SERVE[0] ?? '', '..', 'quorate-etcd.js');
  const member = spawn('deno', ['run', '--allow-all', program, ...flags], { cwd });
  const ended = once(member, 'close');
  t.after(async () => {
    member.kill('SIGKILL');
    await ended;
    rmSync(cwd, { recursive: true });
  });
  let log = '';
  for (const output of [member.stdout, member.stderr]) output.on('data', (bytes) => (log += bytes));
  await waitUntil(() => member.exitCode !== null || log.includes('"ready"'));
  assert.equal(member.exitCode, null, log);
  assert.equal((await fetch(`${client}/health`)).status, 200);
});

it('the server refuses to run on Bun and explains why', { skip: skipWithout('bun') }, () => {
  const { status, stderr } = spawnSync('bun', [...SERVE, '--service-debug=true', '--listen=localhost:0'], {
    encoding: 'utf8',
  });
  assert.equal(status, 1);
  assert.match(stderr, /^quorate: the server does not run on Bun .*: start it with Node\.js or Deno$/m);
});

it('a command on Bun waits for a slow reader of its output', { skip: skipWithout('bun') }, async (t) => {
  const { address, member } = await runEtcd(t);
  const value = 'x'.repeat(1_000_000);
  await member.kv.put('page', value);

  const script = `bun "$0" export -e ${address} | (sleep 1; cat)`;
  const { stdout, stderr } = await promisify(execFile)('sh', ['-c', script, SERVE[0] ?? '']);
  assert.equal(stderr, 'exported 1 key\n');
  assert.deepEqual(JSON.parse(stdout), { key: 'page', value });
});

it('a command on Bun saves a backup', { skip: skipWithout('bun') }, async (t) => {
  const { address } = await runEtcd(t);
  const script = `bun "$0" snapshot save - -e ${address} | wc -c`;
  const { stdout, stderr } = await promisify(execFile)('sh', ['-c', script, SERVE[0] ?? '']);
  assert.ok(Number(stdout) > 0, stderr);
});
