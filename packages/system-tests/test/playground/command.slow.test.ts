/**
 * Tests the command `quorate playground`: its arguments, who may click, and that it leaves no process and no file
 * behind.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { test } from 'node:test';
import { waitUntil } from '@quorate/testkit';
import { quorate } from '@quorate/testkit/servers/command-line';
import { PageClient } from '@quorate/testkit/servers/page-calls';
import type { Overview } from '@quorate/ui/protocol/cluster';
import type { PlaygroundState } from '@quorate/ui/protocol/playground';
import { isWhole, launchPlayground, startPlayground } from './running.js';

const PAIR = ['--members', '2', '--election-timeout', '1s'];

/** An orphan stays a zombie in a container whose first process reaps nothing. */
function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return process.platform !== 'linux' || !/^State:\s+Z/m.test(readFileSync(`/proc/${pid}/status`, 'utf8'));
  } catch {
    return false;
  }
}

function pidsOf({ members }: PlaygroundState): readonly number[] {
  return members.flatMap(({ pid }) => pid ?? []);
}

test('the playground rejects invalid arguments and lists the allowed values', async () => {
  for (const [option, values, allowed] of [
    ['--members', ['1', '8', '3.5', 'three', ''], 'Expected an integer from 2 to 7'],
    ['--election-timeout', ['3', '499ms', '11s', 'soon'], 'Expected a duration from 500ms to 10s'],
    ['--port', ['65536', 'http'], 'Expected a port number from 0 to 65535'],
  ] as const) {
    for (const value of values) {
      const { code, err } = await quorate(['playground', option, value]);
      assert.equal(code, 2);
      assert.ok(err.includes(option) && err.includes(allowed), err);
    }
  }
});

test('a playground that fails to start reports why and cleans up', async (t) => {
  const taken = createServer().listen(0, '127.0.0.1');
  t.after(() => taken.close());
  await once(taken, 'listening');
  const { exited, output, files } = launchPlayground(t, ['--port', String((taken.address() as AddressInfo).port)]);
  assert.equal(await exited, 1);
  assert.match(output(), /^quorate: --port \d+ cannot be used: .*EADDRINUSE/);
  assert.deepEqual(files(), []);
});

test('the playground rejects invalid or unauthorized requests, and cleans up on Ctrl-C', async (t) => {
  // The person's own settings must not reach the members.
  const { page, url, until, process: child, exited, files } = await startPlayground(t, PAIR, { QUORATE_UI: 'off' });
  const pids = pidsOf(await until(isWhole));
  const kill = { kind: 'kill', member: 'node1' };
  assert.equal(await new PageClient(`${new URL(url).origin}/ui/`).outcome('playground/member', kill), '403');
  assert.equal(
    await page.with({ origin: 'http://other.localhost' }).outcome('playground/member', kill),
    '403 foreign-origin',
  );
  assert.equal(
    await page.with({ host: 'other.example', origin: 'http://other.example' }).outcome('playground/member', kill),
    '421 foreign-host',
  );
  for (const [name, given, status, message] of [
    ['member', { kind: 'explode', member: 'node1' }, 400, /expected one of: kill, start/],
    ['member', { kind: 'kill', member: '../node1' }, 409, /The members are node1, node2/],
    ['member', { kind: 'start', member: 'node1' }, 409, /node1 is running/],
    ['member', { kind: 'remove', member: 'node1' }, 409, /at least 2 voters/],
    ['link', { from: 'node1', to: 'node1', state: 'cut' }, 409, /two different members/],
  ] as const) {
    const response = await page.send(`playground/${name}`, given);
    assert.equal(response.status, status);
    assert.match(response.body.error.message, message);
  }
  assert.deepEqual(pids.map(isAlive), [true, true]);

  // The other pages work too. The Overview needs frames of its own to pass the relays.
  const overviews = await page.stream('stream');
  await waitUntil(async () => {
    const { members } = (await overviews.next()).overview as Overview;
    return members.length === 2 && members.every(({ contact }) => contact === 'answering');
  });
  overviews.close();

  await page.call('playground/member', { kind: 'pause', member: 'node2' });
  assert.equal(files().length, 1);
  child.kill('SIGINT');
  assert.equal(await exited, 0);
  assert.deepEqual([pids.map(isAlive), files()], [[false, false], []]);
});

test('killing the playground also terminates all members, including paused members', async (t) => {
  const { page, until, process: child, files } = await startPlayground(t, PAIR);
  const pids = pidsOf(await until(isWhole));
  await page.call('playground/member', { kind: 'pause', member: 'node2' });
  assert.deepEqual(pids.map(isAlive), [true, true]);
  child.kill('SIGKILL');
  await waitUntil(() => !pids.some(isAlive) && files().length === 0);
});
