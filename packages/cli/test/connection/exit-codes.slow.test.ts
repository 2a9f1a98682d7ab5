/** Tests the exit codes that differ between groups of commands. */
import assert from 'node:assert/strict';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import type { Failure } from '@quorate/member';
import { setUpAuth } from '@quorate/testkit/servers/auth-server';
import { quorate } from '@quorate/testkit/servers/command-line';
import { executorWith, runEtcd } from '@quorate/testkit/servers/server';

const READS = [['ls'], ['get', 'a'], ['user', 'list'], ['snapshot', 'save', path.join(tmpdir(), 'missing', 'backup')]];

async function codesOf(...flags: readonly string[]): Promise<readonly number[]> {
  const runs = await Promise.all(READS.map((words) => quorate([...words, ...flags])));
  return runs.map(({ code }) => code);
}

test('administrative commands report missing credentials as a usage error', async (t) => {
  const server = await runEtcd(t);
  await setUpAuth(server);
  assert.deepEqual(await codesOf('-e', server.address), [1, 1, 2, 1]);
});

test('when a member is overloaded, key-value commands exit with code 4 and other commands with code 1', async (t) => {
  const busy: Failure = { ok: false, code: 'busy', outcome: 'rejected', message: 'busy' };
  const { address } = await runEtcd(t, {
    executor: (executor) => executorWith(executor, { read: (_consistency, done) => done(busy) }),
  });
  // The commands repeat a refused call until their timeout, which must leave a busy machine the time to connect.
  assert.deepEqual(await codesOf('-e', address, '--timeout', '3s'), [4, 4, 1, 1]);
});
