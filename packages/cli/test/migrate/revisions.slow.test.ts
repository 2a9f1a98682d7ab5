/** `quorate migrate` lowers revisions only with --allow-lower-revisions, and then says so. */
import assert from 'node:assert/strict';
import { type AddressInfo, connect, createServer } from 'node:net';
import { after, before, type TestContext, test } from 'node:test';
import { EtcdServers, QUORATE_ETCD } from '@quorate/testkit';
import { quorate } from '@quorate/testkit/servers/command-line';
import { runEtcd } from '@quorate/testkit/servers/server';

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

const TARGETS = {
  'has no HTTP API': undefined,
  'has no raise-revision endpoint': 404,
  'refuses to raise its revision': 403,
  'returns 200 for every request': 200,
};

for (const [name, status] of Object.entries(TARGETS)) {
  test(`migrate requires --allow-lower-revisions for a target that ${name}`, async (t) => {
    const to = await runEtcd(t);
    const response =
      status === undefined ? '' : `HTTP/1.1 ${status} No\r\ncontent-length: 0\r\nconnection: close\r\n\r\n`;
    const proxy = await grpcProxy(t, to.address, response);
    const words = ['migrate', '--from', source.member(0).address, '--to', proxy, '--until-synced'];
    const revision = (): number => to.member.cluster.status().revision;
    const untouched = revision();
    const refused = await quorate(words);
    assert.deepEqual([refused.code, revision()], [1, untouched], refused.err);
    assert.match(refused.err, status === 403 ? /--to-user.*--allow-lower-revisions/u : /--allow-lower-revisions/u);
    const { code, err } = await quorate([...words, '--allow-lower-revisions']);
    assert.deepEqual([code, (await to.member.kv.get('a')) !== undefined], [0, true], err);
    assert.match(err, /a stale compare-and-set may succeed/u);
  });
}
