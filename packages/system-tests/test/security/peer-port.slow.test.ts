/** A server with users either asks for the join token on its peer port, or warns that the port is open. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect } from 'node:net';
import { type TestContext, test } from 'node:test';
import { crc32 } from 'node:zlib';
import { ProcessCluster, type ProcessMember, waitUntil } from '@quorate/testkit';
import { serveCommand } from '../common/support.js';
import { Machines, WITHOUT_MACHINES } from '../first-day/machines.js';

const WARNING = 'anybody who reaches the peer port can bypass authentication';

async function start(t: TestContext, env: Readonly<Record<string, string>>): Promise<ProcessMember> {
  const cluster = await ProcessCluster.create({
    size: 1,
    command: serveCommand,
    env: { QUORATE_ROOT_PASSWORD: 'a good password', ...env },
  });
  t.after(() => cluster.stop());
  const [member] = cluster.members as [ProcessMember];
  member.start();
  await waitUntil(() => member.logText(100).includes('authentication is enabled'), 'the member has users');
  return member;
}

/** Sends a membership query, and returns the magic of the first message that comes back. */
async function queried({ peerAddress }: ProcessMember): Promise<string> {
  const { hostname, port } = new URL(`http://${peerAddress}`);
  const query = Buffer.from('QRT3\x02\0\0\0\0\0\0\0\x01\0', 'latin1');
  query.writeUInt32LE(crc32(query.subarray(12)), 8);
  const socket = connect(Number(port), hostname);
  socket.write(query);
  const [chunk] = (await once(socket, 'data')) as [Buffer];
  socket.destroy();
  return chunk.toString('latin1', 0, 4);
}

test('the peer port requires connections to authenticate when a join token is set', async (t) => {
  const member = await start(t, { QUORATE_JOIN_TOKEN: 'the-token-of-all-members' });
  assert.equal(await queried(member), 'QRT5');
  assert.ok(!member.logText(100).includes(WARNING));
});

test('the peer port needs no authentication on loopback', async (t) => {
  assert.equal(await queried(await start(t, {})), 'QRT4');
});

test('a member beyond loopback warns while its join token is optional', { skip: WITHOUT_MACHINES }, async (t) => {
  const server = (await Machines.create(t, ['server'])).start(
    0,
    `exec env QUORATE_ROOT_PASSWORD=a-good-password QUORATE_JOIN_TOKEN=sixteen-characters QUORATE_JOIN_TOKEN_PROOF=optional \\
      quorate serve --name a --data-dir data --listen 10.0.0.1:2379 --peer-listen 10.0.0.1:2380 --bootstrap`,
  );
  await waitUntil(() => server.output.includes(WARNING), 'the member warns', { evidence: () => server.output });
});
