/** Tests two processes with one member id, as after a copy of a data directory. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { waitUntil } from '@quorate/testkit';
import type { TcpNetworkOptions } from '../../src/tcp/network.js';
import { helloBytes, knock, QUICK, TestMember } from './support.js';

async function start(t: TestContext, id: number, options: Partial<TcpNetworkOptions> = {}) {
  const member = await TestMember.start(id, { limits: { ...QUICK, backoffMaxMs: 20 }, ...options });
  t.after(() => member.network.close());
  return member;
}

test('a second process with the id of a connected member is rejected as a duplicate', async (t) => {
  const [peer, original, copy] = await Promise.all([start(t, 1), start(t, 2), start(t, 2)]);
  original.network.setPeers([peer]);
  await waitUntil(() => peer.log.introduced.length === 2, 'both channels connect');

  copy.network.setPeers([peer]);
  await waitUntil(() => copy.log.refused.length > 0, 'the copy is refused');
  assert.equal(copy.log.refused[0]?.reason, 'duplicate');
  assert.deepEqual(new Set(peer.log.introduced.map(({ address }) => address)), new Set([original.address]));
});

test('a member can connect from a new address once its old connection has timed out', async (t) => {
  const [peer, moved] = await Promise.all([start(t, 1), start(t, 2)]);
  (await knock(peer.port)).socket.write(helloBytes({ from: 2, to: 1 }));
  await waitUntil(() => peer.log.introduced.length === 1, 'the old connection is open');

  moved.network.setPeers([peer]);
  await waitUntil(() => moved.network.versionWith(1) !== undefined, 'the member connects');
  assert.deepEqual(moved.log.refused, []);
});

test('a running member can open a new connection after its address is updated', async (t) => {
  let address = 'old:1';
  const [peer, member] = await Promise.all([start(t, 1), start(t, 2, { currentAddress: () => address })]);
  member.network.setPeers([peer]);
  await waitUntil(() => peer.log.introduced.length === 2, 'both channels connect');

  address = 'new:1';
  member.send(1, 'snapshot', 'chunk');
  await waitUntil(() => peer.texts('snapshot').length > 0, 'the chunk arrives');
  assert.equal(peer.log.introduced.at(-1)?.address, 'new:1');
});
