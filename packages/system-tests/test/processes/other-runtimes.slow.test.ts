/** Tests the server on Deno and Bun, if they are installed. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { it } from 'node:test';
import { skipWithout } from '@quorate/testkit/common/tools';
import { expectStatus, serveCommand, startCluster } from './support.js';

const [, ...SERVE] = serveCommand();

it('serves on Deno', { skip: skipWithout('deno') }, async () => {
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

it('refuses Bun with a reason', { skip: skipWithout('bun') }, () => {
  const { status, stderr } = spawnSync('bun', [...SERVE, '--service-debug=true', '--server-address=localhost:0'], {
    encoding: 'utf8',
  });
  assert.equal(status, 1);
  assert.match(stderr, /^quorate: a server does not run on Bun .*: start it with Node\.js or Deno$/m);
});
