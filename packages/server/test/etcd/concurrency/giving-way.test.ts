/** Tests that a member that gives way to a second cluster lets no waiting call win a lock or an election. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SERVICES } from '@quorate/proto';
import { assertEtcdError, bytes, call, type RunningEtcd, runEtcd, until } from '@quorate/testkit/servers/server';

const name = bytes('name');
const ENTRIES: Readonly<Record<string, (server: RunningEtcd, lease: bigint) => Promise<unknown>>> = {
  Lock: (server, lease) => call(server, SERVICES['v3lockpb.Lock'].Lock, { name, lease }),
  Campaign: (server, lease) => call(server, SERVICES['v3electionpb.Election'].Campaign, { name, lease }),
};

for (const [method, enter] of Object.entries(ENTRIES)) {
  test(`a waiting ${method} call fails instead of being granted during a split brain`, async (t) => {
    let isYielding = false;
    const server = await runEtcd(t, { isYielding: () => isYielding });
    const keys = (): number => server.member.cluster.status().keys;
    for (const ID of [1n, 2n]) await call(server, SERVICES['etcdserverpb.Lease'].LeaseGrant, { ID, TTL: 60 });
    await enter(server, 1n);
    const refused = assertEtcdError(enter(server, 2n), 'NoLeader');
    await until(() => keys() === 2, 'the second call waits');
    isYielding = true;
    await server.member.kv.delete('name/1');
    await refused;
    assert.equal(keys(), 0);
  });
}
