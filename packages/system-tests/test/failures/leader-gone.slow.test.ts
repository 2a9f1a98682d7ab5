/**
 * Members with TLS whose election timeout is longer than any wait of this test, each behind a proxy that can reset its
 * connections.
 */
import assert from 'node:assert/strict';
import { appendFileSync } from 'node:fs';
import path from 'node:path';
import { it } from 'node:test';
import { ProcessCluster, type ProcessMember, TestCa } from '@quorate/testkit';
import { Link } from '@quorate/testkit/servers/link';
import { shortLivedCommand, statusOf } from '../common/support.js';

it('a killed leader triggers an early election, but a connection reset does not', async (t) => {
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
  const links: Link[] = [];
  for (const member of cluster.members) {
    const link = await Link.to(member.peerAddress);
    t.after(() => link.close());
    links.push(link);
    const setting = `QUORATE_PEER_ADVERTISE=${link.endpoint}\n`;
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
    for (const link of links) link.cut();
    await write(leader);
    await cluster.waitConverged();
  }
  assert.equal((await statusOf(await cluster.leader())).term, term);

  await leader.kill('SIGKILL');
  const next = await cluster.leader();
  await write(next);
  assert.equal((await statusOf(next)).term, term + 1);
});
