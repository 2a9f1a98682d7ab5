/** Tests what an empty transaction of Quorate's client costs a member. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { connect } from '@quorate/client';
import { runEtcd } from '@quorate/testkit/servers/server';

test('[E14] an empty transaction is a linearizable read, and writes no log entry', async (t) => {
  const { address, member } = await runEtcd(t);
  const store = await connect(address);
  t.after(() => store.close());
  const { revision } = await store.kv.put('key', 'value');
  const execute = t.mock.method(member.executor, 'execute');
  const read = t.mock.method(member.executor, 'read');
  assert.deepEqual(await store.txn().commit(), { succeeded: true, revision, results: [] });
  assert.equal(execute.mock.callCount(), 0);
  assert.equal(read.mock.calls[0]?.arguments[0], 'linearizable');
});
