/** Many callers in several processes change one key through transact(). */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { connect } from '@quorate/client';
import { startCluster } from '../common/support.js';

const CALLS = 3;
/** The deadline is long, because a busy test machine may stall for the default one. */
const PROGRAM = `
const store = await (await import(process.argv[1])).connect(process.argv[2]);
const sum = store.value('sum').json({ initial: 0 });
await store.barrier('start', { count: 4 });
await Promise.all(Array.from({ length: 16 }, async () => {
  for (let call = 0; call < ${CALLS}; call++)
    await store.transact(async (tx) => tx.put(sum, (await tx.get(sum)) + 1), { deadlineMs: 60_000 });
}));
await store.close();`;

test('64 callers in four processes update one key without failures or lost updates', async (t) => {
  const cluster = await startCluster({ size: 1 });
  t.after(() => cluster.stop());
  const [address = ''] = cluster.addresses();
  const words = ['--input-type=module', '--eval', PROGRAM, import.meta.resolve('@quorate/client'), address];
  await Promise.all([1, 2, 3, 4].map(() => promisify(execFile)(process.execPath, words)));
  await using store = await connect(address);
  assert.equal(await store.value('sum').json().get(), 64 * CALLS);
  // The default of `quorate serve` is larger than etcd's.
  await store.transact((tx) => Array.from({ length: 1_024 }, (_, at) => tx.put(`key ${at}`, '')));
});
