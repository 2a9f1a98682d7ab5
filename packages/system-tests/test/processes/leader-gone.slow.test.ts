/** Members with TLS whose election timeout is longer than any wait of this test, each behind a proxy that can reset its connections. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { appendFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import path from 'node:path';
import { it, type TestContext } from 'node:test';
import { ProcessCluster, type ProcessMember, TestCa } from '@quorate/testkit';
import { shortLivedCommand, statusOf } from './support.js';

/** Returns the address of a proxy for the member's peer port. Both ends of its connections are put into `sockets`. */
async function proxyOf(t: TestContext, { peerAddress }: ProcessMember, sockets: Socket[]): Promise<string> {
  const server = createServer({ noDelay: true }, (socket) => {
    const onward = connect({ host: '127.0.0.1', port: Number(peerAddress.split(':')[1]), noDelay: true });
    socket.on('error', () => onward.destroy());
    onward.on('error', () => socket.destroy());
    socket.pipe(onward).pipe(socket);
    sockets.push(socket, onward);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => void server.close());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

it('reset links keep the leader, and its death needs no timeout', async (t) => {
  const ca = new TestCa(t);
  const { certFile, keyFile } = ca.issue('member', 'server');
  const env = {
    QUORATE_ELECTION_TIMEOUT: '5m',
    QUORATE_HEARTBEAT_INTERVAL: '10ms',
    QUORATE_JOIN_TOKEN: 'the-token-of-this-test',
    QUORATE_PEER_TLS_CERT_FILE: certFile,
    QUORATE_PEER_TLS_KEY_FILE: keyFile,
    QUORATE_PEER_TLS_CA_FILE: ca.caFile,
  };
  const cluster = await ProcessCluster.create({ size: 3, command: shortLivedCommand, env });
  t.after(() => Promise.all(cluster.members.map((member) => member.kill())).then(() => cluster.stop()));
  const sockets: Socket[] = [];
  for (const member of cluster.members) {
    const setting = `QUORATE_RAFT_ADVERTISE_ADDRESS=${await proxyOf(t, member, sockets)}\n`;
    appendFileSync(path.join(cluster.folder, `${member.name}.env`), setting);
    member.start();
  }
  await cluster.waitReady();
  const leader = await cluster.leader();
  const { term } = await statusOf(leader);
  const write = (member: ProcessMember): Promise<unknown> =>
    cluster.waitFor(async () => {
      const result = await member.call({ method: 'PUT', path: '/key/a', body: { value: 'b' } });
      return result.kind === 'answer' && result.status < 300;
    }, 'a write succeeds');

  for (let round = 0; round < 3; round++) {
    for (const socket of sockets.splice(0)) socket.destroy();
    await write(leader);
    await cluster.waitConverged();
  }
  assert.equal((await statusOf(await cluster.leader())).term, term);

  await leader.kill('SIGKILL');
  const next = await cluster.leader();
  await write(next);
  assert.equal((await statusOf(next)).term, term + 1);
});
