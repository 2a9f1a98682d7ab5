/**
 * Tests that a store without Raft honours request ids, which its server takes once a change of users has raised the
 * version.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { put } from '@quorate/testkit/common/store';
import { openStandalone } from '../../src/embedded/member-store.js';
import { privilegedExecutor } from '../../src/member/privileged-executor.js';

test('a standalone store applies a retried write only once', async (t) => {
  const store = openStandalone();
  t.after(() => store.close());
  await store.auth.addRole('any');
  const requestId = { session: 1, sinceMs: Date.now(), number: 0, lowest: 0, nonce: 1 };
  const command = { operation: put('key', 'value'), limits: undefined, requestId };
  for (const _ of [1, 2]) {
    await new Promise((resolve) => {
      privilegedExecutor(store.executor).execute(command, resolve);
    });
  }
  assert.equal((await store.kv.get('key'))?.version, 1);
});
