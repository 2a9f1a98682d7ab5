/** Tests when the network takes a peer's process for gone. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { type TestContext, test } from 'node:test';
import { waitUntil } from '@quorate/testkit';
import type { TcpLimits } from '../../src/tcp/limits.js';
import { TestMember } from './support.js';

/** With these limits, a test ends only if the redial skips the backoff. */
const NO_REDIAL = { backoffFirstMs: 3_600_000, backoffMaxMs: 3_600_000 };

/**
 * Two connected members. The first reaches the second through a proxy, which can pass, reset or ignore new connections.
 */
async function pair(t: TestContext, limits: Partial<TcpLimits>, isDirect = false) {
  const [member, peer] = await Promise.all([TestMember.start(1, { limits }), TestMember.start(2)]);
  const sockets: Socket[] = [];
  const proxy = { mode: 'pass', reset: () => void sockets.splice(0).map((socket) => socket.destroy()) };
  const server = createServer((socket) => {
    sockets.push(socket.on('error', () => {}));
    if (proxy.mode === 'reset') socket.resetAndDestroy();
    if (proxy.mode !== 'pass') return;
    const onward = connect(peer.port, '127.0.0.1').on('error', () => socket.destroy());
    sockets.push(onward);
    socket.pipe(onward).pipe(socket);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => {
    server.close();
    proxy.reset();
    return Promise.all([member.network.close(), peer.network.close()]);
  });
  const address = isDirect ? peer.address : `127.0.0.1:${(server.address() as AddressInfo).port}`;
  member.network.setPeers([{ id: 2, address }]);
  peer.network.setPeers([member]);
  const count = (name: string, { log } = member): number => log.events.filter((event) => event['name'] === name).length;
  await waitUntil(() => [member, peer].every((one) => count('network.connected', one) >= 2), 'both are connected');
  return { member, peer, proxy, count };
}

for (const isDirect of [true, false]) {
  test(`a stopped peer is immediately reported as down ${isDirect ? 'when dialled directly' : 'behind a proxy'}`, async (t) => {
    const { member, peer } = await pair(t, NO_REDIAL, isDirect);
    await peer.network.close();
    await waitUntil(() => member.log.gone.includes(2), 'the peer is gone');
  });
}

test('a peer is not reported as down while an inbound connection from it is still open', async (t) => {
  const { member, proxy, count } = await pair(t, {});
  proxy.mode = 'reset';
  proxy.reset();
  await waitUntil(() => count('network.dial-failed') >= 4, 'redials are refused');
  assert.deepEqual(member.log.gone, []);
});

test('a peer is not reported as down if reconnecting succeeds', async (t) => {
  const { member, peer, proxy, count } = await pair(t, {});
  peer.network.setPeers([]);
  await waitUntil(() => member.network.stats().inboundConnections === 0, 'the peer has closed its connections');
  for (const connected of [4, 6]) {
    proxy.reset();
    await waitUntil(() => count('network.connected') >= connected, 'the links are open again');
  }
  assert.deepEqual(member.log.gone, []);
});

test('a peer is not reported as down if reconnecting merely times out', async (t) => {
  const limits = { handshakeTimeoutMs: 200 };
  const { member, peer, proxy, count } = await pair(t, limits);
  const failed = count('network.dial-failed');
  proxy.mode = 'ignore';
  await peer.network.close();
  await waitUntil(() => count('network.dial-failed') >= failed + 2, 'the redials time out');
  assert.deepEqual(member.log.gone, []);
});
