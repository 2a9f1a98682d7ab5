/** The process that owns a member has every permission, whichever call it makes. */

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { op } from '@quorate/api';
import { nodePlatform } from '@quorate/io/node';
import { type Command, encodeCommand, putOf } from '@quorate/state-machine';
import { type MemberStore, open, openStandalone } from '../../src/embedded/member-store.js';
import type { MemberExecutor } from '../../src/index.js';
import { privilegedExecutor } from '../../src/serving.js';

const rootPassword = 'a good password';

async function openWithUsers(t: TestContext): Promise<MemberStore> {
  const dir = mkdtempSync(path.join(tmpdir(), 'quorate-owner-'));
  const store = await open({ dir, auth: { rootPassword } });
  t.after(async () => {
    await store.close();
    rmSync(dir, { recursive: true, force: true });
  });
  return store;
}

async function standaloneWithUsers(t: TestContext): Promise<MemberStore> {
  const store = openStandalone();
  t.after(() => store.close());
  await store.auth.addUser('root', rootPassword);
  await store.auth.grantRole('root', 'root');
  await store.auth.enable();
  return store;
}

/**
 * Sends an encoded command through an executor, and resolves with the kind of the response or the code of the
 * refusal.
 */
function putEncoded(executor: MemberExecutor, command: Command): Promise<string> {
  return new Promise((resolve) => {
    executor.put(encodeCommand(nodePlatform, command), {
      put: () => resolve('put'),
      done: (result) => {
        const answer = result.ok ? result.value : result;
        resolve('code' in answer ? answer.code : answer.kind);
      },
    });
  });
}

/** Writes through each API of a member at once, and returns the number of keys written. A job comes with a receipt. */
async function writeEverywhere(store: MemberStore, prefix: string): Promise<number> {
  const command = (key: string): Command => ({ operation: putOf(prefix + key, Buffer.from('1')), limits: undefined });
  await Promise.all([
    store.kv.put(`${prefix}put`, '1'),
    store.kv.put(`${prefix}ttl`, '1', { ttlMs: 60_000 }),
    store.kv.increment(`${prefix}increment`),
    store
      .txn()
      .do(op.put(`${prefix}txn`, '1'))
      .commit(),
    store.queue(`${prefix}queue`).add(1),
    store.lock(`${prefix}lock`, () => {}),
    store.leases.grant(60).then((lease) => lease.revoke()),
    store.servedKv(undefined).execute(command('executor')),
    putEncoded(privilegedExecutor(store.executor), command('encoded')),
  ]);
  return (await store.kv.range({ prefix, countOnly: true })).count;
}

for (const [name, openStore] of [
  ['a member', openWithUsers],
  ['a standalone store', standaloneWithUsers],
] as const) {
  test(`in-process writes to ${name} succeed through every API when authentication is enabled`, async (t) => {
    const store = await openStore(t);
    assert.equal(await writeEverywhere(store, 'a/'), 8);
    const borrowed: Command = {
      operation: putOf('b', Buffer.from('1')),
      limits: undefined,
      author: { user: 'nobody', revision: (await store.auth.status()).revision },
    };
    assert.equal(await putEncoded(store.executor, borrowed), 'permission-denied');
  });
}

test('in-process writes succeed while authentication is being enabled', async (t) => {
  const store = await openWithUsers(t);
  await store.auth.disable();
  const [, written] = await Promise.all([store.auth.enable(), writeEverywhere(store, 'a/')]);
  assert.equal(written, 8);
  assert.equal((await store.kv.get('a/increment'))?.value.toString(), '1');
});
