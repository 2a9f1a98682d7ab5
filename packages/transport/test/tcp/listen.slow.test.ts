/** Tests listening on a host name that resolves to several addresses. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, createServer, type Server } from 'node:net';
import { test } from 'node:test';
import { withoutAddress } from '@quorate/testkit/common/capabilities';
import { listenAtHost } from '../../src/tcp/listen.js';

const create = (): Server => createServer((socket) => socket.destroy());
/** IP addresses reserved for documentation, so no machine has them. */
const NOT_HERE = '192.0.2.1';

/** Returns a DNS lookup stub that resolves every name to the given addresses. */
const having =
  (...addresses: readonly string[]) =>
  (): Promise<readonly string[]> =>
    Promise.resolve(addresses);

async function isFoundAt(host: string, port: number): Promise<boolean> {
  const socket = connect({ host, port });
  try {
    await once(socket, 'connect');
    return true;
  } catch {
    return false;
  } finally {
    socket.destroy();
  }
}

test('a server bound to a host name listens on every address that the name resolves to', {
  skip: await withoutAddress('127.0.0.2'),
}, async (t) => {
  const { port, servers } = await listenAtHost(
    create,
    { host: 'here', port: 0 },
    having(NOT_HERE, '127.0.0.1', '127.0.0.2'),
  );
  t.after(() => servers.forEach((server) => server.close()));
  assert.equal(servers.length, 2);
  assert.deepEqual([await isFoundAt('127.0.0.1', port), await isFoundAt('127.0.0.2', port)], [true, true]);
  const again = listenAtHost(create, { host: 'here', port }, having('127.0.0.3', '127.0.0.2'));
  await assert.rejects(again, { code: 'EADDRINUSE' });
  assert.equal(await isFoundAt('127.0.0.3', port), false, 'it listens at none if it cannot at one');
});

test('a host name that does not resolve to a local address is rejected', async () => {
  await assert.rejects(listenAtHost(create, { host: 'elsewhere', port: 0 }, having(NOT_HERE)), {
    code: 'EADDRNOTAVAIL',
  });
  await assert.rejects(listenAtHost(create, { host: 'nowhere.invalid', port: 0 }), /ENOTFOUND|EAI_AGAIN/);
});

test('listening on an IP address or on all interfaces needs no DNS lookup', async (t) => {
  for (const host of ['127.0.0.1', '']) {
    const { port, servers } = await listenAtHost(create, { host, port: 0 }, () => assert.fail('looked up'));
    t.after(() => servers.forEach((server) => server.close()));
    assert.equal(await isFoundAt('127.0.0.1', port), true);
  }
});
