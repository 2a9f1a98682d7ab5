/** Tests that our locks and elections interoperate with etcdctl, which uses etcd's `concurrency` package. */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { test } from 'node:test';
import { QUORATE_ETCD } from '@quorate/testkit';
import { skipWithout } from '@quorate/testkit/common/tools';
import { openClients } from './stores.js';

const skip = skipWithout('etcdctl');

/** Resolves with the first line that the program prints. */
async function lineOf(child: ChildProcess): Promise<string> {
  for await (const text of child.stdout ?? []) return String(text).split('\n')[0] ?? '';
  return '';
}

test("etcdctl and this package respect each other's locks", { skip }, async () => {
  const opened = await openClients(QUORATE_ETCD);
  const { store, endpoints } = opened;
  const etcdctl = (...words: readonly string[]): ChildProcess => {
    const env = { ...process.env, ETCDCTL_API: '3' };
    return spawn('etcdctl', ['--endpoints', endpoints.join(','), ...words], {
      env,
      stdio: ['ignore', 'pipe', 'inherit'],
    });
  };
  const children: ChildProcess[] = [];
  try {
    const locking = etcdctl('lock', 'shared');
    children.push(locking);
    const key = await lineOf(locking);
    assert.match(key, /^shared\/[0-9a-f]+$/);
    await assert.rejects(store.lock('shared', { waitMs: 0 }), { kind: 'conflict' });
    const next = store.lock('shared');
    locking.kill('SIGINT');
    const held = await next;
    const waiting = etcdctl('lock', 'shared', 'echo', 'my turn');
    children.push(waiting);
    const turn = lineOf(waiting);
    while ((await store.kv.range({ prefix: 'shared/', countOnly: true })).count < 2) await new Promise(setImmediate);
    await held.release();
    assert.equal(await turn, 'my turn');

    const electing = etcdctl('elect', 'boss', 'the other one');
    children.push(electing);
    for await (const leader of store.leader('boss')) {
      if (leader === undefined) continue;
      assert.equal(leader.name, 'the other one');
      break;
    }
  } finally {
    for (const child of children) child.kill('SIGKILL');
    await opened.close();
  }
});
