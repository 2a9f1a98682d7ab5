/** These tests check who may join a cluster over HTTP. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { setUpAuth } from '@quorate/testkit/servers/auth-server';
import { FakeMember } from '@quorate/testkit/servers/fake-member';
import { postJson, runEtcd } from '@quorate/testkit/servers/server';
import { parseConfig } from '../../src/config/parse.js';
import type { SettingKey } from '../../src/config/settings.js';
import { createLog } from '../../src/startup/log.js';
import { type OpenMember, startServer } from '../../src/startup/serve.js';

const TOKEN = 'the-secret-of-all-members';
const NEWCOMER = { name: 'node2', peerAddress: 'localhost:21002', clientAddress: 'localhost:8889', instance: 'i' };

/** Starts a server around a fake member, and returns its address. */
async function start(t: TestContext, flags: Partial<Record<SettingKey, string>>, member: FakeMember): Promise<string> {
  const base = { serverAddress: 'localhost:0', raftAddress: 'localhost:21001', raftNodeId: 'node', raftStoreDir: 'x' };
  const result = parseConfig({ flags: { ...base, ...flags }, env: {}, readFile: () => undefined });
  assert.ok(result.ok, result.ok ? '' : result.errors.join());
  const openMember: OpenMember = async (options) => {
    await options.join?.(NEWCOMER);
    return member;
  };
  const log = createLog({ level: 'silent', format: 'json' });
  const server = await startServer(result.config, { openMember, openStandalone: () => Promise.resolve(member), log });
  t.after(() => server.close());
  return server.address;
}

test("a new member can join only with the cluster's join token", async (t) => {
  const leader = new FakeMember();
  const joins = t.mock.method(leader.cluster, 'add');
  const address = await start(t, { raftLeader: 'true', joinToken: TOKEN }, leader);
  const joining = { raftLeader: 'false', raftJoinAddresses: address };
  for (const flags of [joining, { ...joining, joinToken: `${TOKEN}x` }]) {
    await assert.rejects(start(t, flags, new FakeMember()), /the same QUORATE_JOIN_TOKEN as the existing members/u);
  }
  assert.equal(joins.mock.callCount(), 0);
  await start(t, { ...joining, joinToken: TOKEN }, new FakeMember());
  assert.equal(joins.mock.callCount(), 1);
});

test('a cluster without a join token rejects new members once authentication is enabled', async (t) => {
  const server = await runEtcd(t);
  const join = async (headers: Readonly<Record<string, string>>): Promise<unknown> =>
    (await postJson(server, '/register-follower', {}, { accept: 'application/json', ...headers })).body.error;
  // Authentication is still off, so the server does not deny the join request. The request fails only because its body
  // is empty.
  assert.equal(await join({}), 'invalid-argument');
  const { writer } = await setUpAuth(server);
  for (const headers of [
    {},
    { 'quorate-join-token': '' },
    { 'quorate-join-token': TOKEN },
    { authorization: writer },
  ]) {
    assert.equal(await join(headers), 'join-refused');
  }
});
