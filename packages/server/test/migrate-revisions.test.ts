/** `quorate migrate` lowers revisions only at a target that has no way to raise them, and then says so. */
import assert from 'node:assert/strict';
import { type AddressInfo, connect, createServer } from 'node:net';
import { after, before, type TestContext, test } from 'node:test';
import { EtcdServers, QUORATE_ETCD } from '@quorate/replica/testing';
import { quorate, type Ran } from './command-line.js';
import { runEtcd } from './etcd/support.js';

/** Forwards gRPC to `address`, and ends every other connection with `response`. */
async function grpcProxy(t: TestContext, address: string, response: string): Promise<string> {
  const { hostname, port } = new URL(`http://${address}`);
  const proxy = createServer((socket) => {
    socket.on('error', () => {});
    socket.once('data', (first) => {
      if (first.toString('latin1', 0, 3) !== 'PRI') {
        socket.end(response);
        return;
      }
      const onward = connect(Number(port), hostname).on('error', () => socket.destroy());
      onward.write(first);
      socket.pipe(onward).pipe(socket);
    });
  });
  await new Promise<void>((resolve) => proxy.listen(0, '127.0.0.1', resolve));
  t.after(() => void proxy.close());
  return `127.0.0.1:${(proxy.address() as AddressInfo).port}`;
}

let source: EtcdServers;

before(async () => {
  source = await EtcdServers.start({ command: QUORATE_ETCD });
  await quorate(['put', 'a', '1', '--endpoint', source.member(0).address]);
});
after(() => source.stop());

async function migrateWith(t: TestContext, status?: number): Promise<Ran & { readonly isCopied: boolean }> {
  const to = await runEtcd(t);
  const response =
    status === undefined ? '' : `HTTP/1.1 ${status} No\r\ncontent-length: 0\r\nconnection: close\r\n\r\n`;
  const proxy = await grpcProxy(t, to.address, response);
  const ran = await quorate(['migrate', '--from', source.member(0).address, '--to', proxy, '--until-synced']);
  return { ...ran, isCopied: (await to.member.kv.get('a')) !== undefined };
}

test('a target without HTTP, or without the route, gets the keys and a warning', async (t) => {
  for (const status of [undefined, 404]) {
    const { code, err, isCopied } = await migrateWith(t, status);
    assert.deepEqual([code, isCopied], [0, true], err);
    assert.match(err, /a stale compare-and-set may succeed/u);
  }
});

test('a target that denies the raise of its revision gets no key', async (t) => {
  const { code, err, isCopied } = await migrateWith(t, 403);
  assert.deepEqual([code, isCopied], [1, false], err);
  assert.match(err, /--to-user/u);
});
