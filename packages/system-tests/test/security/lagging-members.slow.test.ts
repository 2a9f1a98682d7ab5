/**
 * Tests that a member which has missed changes to users lets nobody in, and that an operator can still back up a lone
 * survivor.
 */

import assert from 'node:assert/strict';
import { after, before, describe, it, type TestContext } from 'node:test';
import { Client } from '@quorate/client';
import { SERVICES } from '@quorate/proto';
import { type ProcessCluster, type ProcessMember, waitUntil } from '@quorate/testkit';
import { storeOf } from '@quorate/testkit/common/store-of';
import { PASSWORD } from '@quorate/testkit/servers/auth-server';
import { type PermissionRow, ROWS, type RouteCall } from '@quorate/testkit/servers/permission-table';
import { ProtocolClients } from '@quorate/testkit/servers/protocol-clients';
import { startCluster } from '../common/support.js';

const AUTH = SERVICES['etcdserverpb.Auth'];
const NO_LEADER = 'UNAVAILABLE etcdserver: no leader';

function rowOf(wanted: string): PermissionRow {
  return ROWS.find(({ method, name = method.name }) => name === wanted) ?? assert.fail(wanted);
}

function clientOf(t: TestContext, { address }: ProcessMember, user?: string): Client {
  const client = new Client({
    endpoints: [address],
    callTimeoutMs: 60_000,
    ...(user && { auth: { user, password: PASSWORD } }),
  });
  t.after(() => client.close());
  return client;
}

async function tokenOf(t: TestContext, member: ProcessMember, name: string): Promise<string> {
  return (await clientOf(t, member).call(AUTH.Authenticate, { name, password: PASSWORD })).token;
}

const ANONYMOUS_CALLS: readonly RouteCall[] = [
  ['GET', '/key/mine?consistency=serializable'],
  ['GET', '/key/mine'],
  ['PUT', '/key/mine', { value: 'by nobody' }],
  ['POST', '/cluster/members', { name: 'intruder', peerAddress: '127.0.0.1:1' }],
];
const ANONYMOUS_ROWS = ['Range, serializable', 'Put', 'Watch', 'Snapshot', 'Hash', 'UserList'].map(rowOf);

describe('authentication on a restarted member', () => {
  let cluster: ProcessCluster;
  let others: readonly [ProcessMember, ProcessMember];
  let laggard: ProcessMember;

  before(async () => {
    cluster = await startCluster({ size: 3, env: { QUORATE_JOIN_TOKEN: 'the-join-token-of-this-test' } });
    others = [cluster.member('node1'), cluster.member('node2')];
    laggard = cluster.member('node3');
  });
  after(() => cluster?.stop());

  /** Starts the stopped member while it can reach nobody, and waits until it has read its log. */
  async function restartAlone(): Promise<void> {
    for (const member of others) member.pause();
    laggard.start();
    await waitUntil(async () => {
      const result = await laggard.call({ method: 'GET', path: '/livez?verbose' });
      return result.kind === 'answer' && result.body.includes('serializable_read');
    }, 'the restarted member has read its log');
  }

  async function reunite(): Promise<void> {
    for (const member of others) member.resume();
    await Promise.all(cluster.members.map((member) => member.waitReady()));
  }

  it('anonymous requests are rejected if authentication was enabled while the member was down', async (t) => {
    const {
      client: { auth },
      kv,
    } = storeOf(clientOf(t, laggard));
    for (const user of ['root', 'anna']) {
      await auth.addUser(user, PASSWORD);
      await auth.grantRole(user, 'root');
    }
    await kv.put('mine', 'secret');
    await laggard.kill('SIGTERM');
    await clientOf(t, others[0]).auth.enable();
    await restartAlone();
    const clients = new ProtocolClients(t, { address: laggard.address });
    const ask = (): Promise<readonly (string | number)[]> =>
      Promise.all([
        ...ANONYMOUS_CALLS.map((one) => clients.keyApi(one)),
        ...ANONYMOUS_ROWS.map((one) => clients.grpc(one)),
      ]);
    // The wait for a leader counts ticks, so on a busy machine the time limit of an HTTP request may end first.
    const refusals = (await ask()).map((answer) => (answer === 504 ? 503 : answer));
    assert.deepEqual(refusals, [...ANONYMOUS_CALLS.map(() => 503), ...ANONYMOUS_ROWS.map(() => NO_LEADER)]);
    await reunite();
    for (const answer of await ask()) assert.match(String(answer), /^401$|user name is empty$/u);
  });

  it('without a quorum, root can get the status and take a backup but cannot read keys', async (t) => {
    await laggard.kill('SIGTERM');
    await restartAlone();
    const root = new ProtocolClients(t, { address: laggard.address, token: await tokenOf(t, laggard, 'root') });
    const nobody = new ProtocolClients(t, { address: laggard.address });
    assert.deepEqual([await root.grpc(rowOf('Status')), await root.grpc(rowOf('Snapshot'))], ['ok', 'ok']);
    assert.equal(await root.keyApi(['GET', '/cluster/status']), 200);
    assert.equal(await root.grpc(rowOf('Range, serializable')), NO_LEADER);
    assert.equal(await nobody.grpc(rowOf('Snapshot')), NO_LEADER);
    assert.equal(await nobody.keyApi(['GET', '/cluster/status']), 401);
    const guess = { name: 'root', password: 'a wrong password' };
    await assert.rejects(clientOf(t, laggard).call(AUTH.Authenticate, guess, { deadlineMs: 1000 }));
    await reunite();
  });

  it('an administrator who was deleted during the downtime cannot change the cluster membership', async (t) => {
    const anna = new ProtocolClients(t, { address: laggard.address, token: await tokenOf(t, laggard, 'anna') });
    await laggard.kill('SIGTERM');
    const root = clientOf(t, others[0], 'root');
    await root.auth.deleteUser('anna');
    await restartAlone();
    const removal = anna.keyApi(['DELETE', `/cluster/members/${others[1].name}`]);
    // This response shows that the removal, which was sent first, has arrived.
    await anna.keyApi(['GET', '/version']);
    await reunite();
    // The status is 503 if the election took longer than the request could wait.
    assert.match(String(await removal), /^(?:401|503)$/u);
    assert.equal((await root.cluster.members()).members.length, 3);
  });
});
