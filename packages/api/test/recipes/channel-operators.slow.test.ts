/** Tests channels while an operator imports, undoes, and changes permissions. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { op } from '@quorate/api';
import { type ClientStore, connect } from '@quorate/client';
import { QUORATE_ETCD, skipWithoutEtcd } from '@quorate/testkit';
import { quorate } from '@quorate/testkit/servers/command-line';
import { addUser, openClients } from '../stores.js';
import { listen } from './channel-listener.js';

test('the import and undo commands restore keys without redelivering old messages', async (t) => {
  const opened = await openClients(QUORATE_ETCD);
  const dir = mkdtempSync(path.join(tmpdir(), 'quorate-export-'));
  t.after(() => opened.close().finally(() => rmSync(dir, { recursive: true })));
  const { store, other, endpoints } = opened;
  const run = async (...words: string[]): Promise<string> => {
    const { code, out, err } = await quorate(words, { QUORATE_ENDPOINTS: endpoints.join() });
    assert.equal(code, 0, err);
    return out;
  };

  const [news, heard, file] = [store.channel('news'), await listen(other, 'news'), path.join(dir, 'all.jsonl')];
  await news.publish('published');
  const { revision } = await store
    .txn()
    .do(op.put('key', 'kept'), await news.prepare('prepared'))
    .commit();
  writeFileSync(file, await run('export'));

  for (const words of [
    ['import', file],
    ['undo', '--prefix', '', '--revision', String(revision), '--yes'],
  ]) {
    await store.kv.delete('key');
    await news.publish(`before ${words[0]}`);
    await run(...words);
    assert.equal(String((await store.kv.get('key'))?.value), 'kept');
  }

  await news.publish('end');
  assert.deepEqual(await heard('end'), ['published', 'prepared', 'before import', 'before undo', 'end']);
});

async function startWithUsers(t: TestContext, command: readonly string[]) {
  const opened = await openClients(command, 'with users');
  const { root, reach } = opened;
  const stores: ClientStore[] = [];
  t.after(async () => {
    await Promise.all(stores.map((store) => store.close()));
    await opened.close();
  });

  const userWho = async (may: 'read' | 'write', prefix: string): Promise<ClientStore> => {
    const name = `user${stores.length}`;
    const login = await addUser(root, name, []);
    await root.client.auth.grantPermission(name, may, { prefix });
    const store = await connect({ ...reach, ...login });
    stores.push(store);
    return store;
  };
  return { root, userWho };
}

for (const [name, command, skip] of [
  ['Quorate', QUORATE_ETCD, false],
  ['etcd', ['etcd'], skipWithoutEtcd()],
] as const) {
  test(`publishing requires only write permission, and subscribing requires only read permission (${name})`, {
    skip,
  }, async (t) => {
    const { userWho } = await startWithUsers(t, command);
    const [writer, reader, wide] = [
      await userWho('write', 'news#'),
      await userWho('read', 'news#'),
      await userWho('read', 'ne'),
    ];
    const subscribers = [await listen(reader, 'news'), await listen(wide, 'ne', { prefix: true })];

    await assert.rejects(reader.channel('news').publish('denied'), { kind: 'denied' });
    await assert.rejects(listen(writer, 'news'), { kind: 'denied' });
    await assert.rejects(listen(reader, 'news', { prefix: true }), { kind: 'denied' });

    await writer.channel('news').publish('published');
    await writer
      .txn()
      .do(await writer.channel('news').prepare('prepared'))
      .commit();
    for (const heard of subscribers) assert.deepEqual(await heard('prepared'), ['published', 'prepared']);
  });
}

test('a subscriber is notified of missed messages after its access is revoked and then restored', async (t) => {
  const { root, userWho } = await startWithUsers(t, QUORATE_ETCD);
  const reader = await userWho('read', 'news#');
  const [news, heard] = [root.channel('news'), await listen(reader, 'news')];
  await assert.rejects(
    reader
      .txn()
      .do(await news.prepare('forged'))
      .commit(),
    { kind: 'denied' },
  );
  await news.publish('before');
  await heard('before');

  await root.client.auth.revokePermission('user0', { prefix: 'news#' });
  await news.publish('secret');
  await heard('denied');

  await root.client.auth.grantPermission('user0', 'read', { prefix: 'news#' });
  await heard('gap');
  await news.publish('after');
  assert.deepEqual(await heard('after'), ['before', 'denied', 'gap', 'after']);
});
