/** Tests the report of a leader whose heartbeats arrive while its entries do not. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { connect } from '@quorate/client';
import { waitUntil } from '@quorate/testkit';
import { QUORATE_ETCD } from '@quorate/testkit/processes/programs';
import { quorate } from '@quorate/testkit/servers/command-line';
import { startLinked } from '@quorate/testkit/servers/linked-servers';
import { statusOf } from '../common/support.js';

test('links that drop large packets fail status --strict, and the advice to stop the leader works', async (t) => {
  // A long election timeout keeps the leader on a busy machine.
  const linked = await startLinked(QUORATE_ETCD, 3, { 'election-timeout': '2000' });
  t.after(() => linked.stop());
  const { servers, links } = linked;
  const leader = await waitUntil(async () => {
    const roles = await Promise.all(servers.members.map(async (member) => (await statusOf(member)).role));
    return servers.members[roles.indexOf('leader')];
  }, 'a member leads');
  const others = servers.members.filter((member) => member !== leader);

  for (const link of links) link.chunkBytesMax = 8_000;
  await using store = await connect(leader.address);
  await assert.rejects(store.kv.put('large', 'x'.repeat(100_000), { deadlineMs: 2_000 }));
  await leader.waitLog(/MTU.*no write commits/);

  const { code, out } = await quorate(['status', '--strict', '-e', leader.address]);
  assert.equal(code, 1);
  assert.match(out, new RegExp(`the leader ${leader.name} has committed no write for \\d+ s: .* MTU `));
  const lacking = /not stored at (.*?)\./.exec(out)?.[1]?.split(', ').toSorted();
  assert.deepEqual(
    lacking,
    others.map(({ name }) => name),
  );

  await leader.kill('SIGTERM');
  await using rest = await connect(others.map(({ address }) => address));
  await rest.kv.put('small', 'x', { deadlineMs: 30_000 });
});
