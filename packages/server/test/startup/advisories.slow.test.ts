/**
 * Regression tests for etcd's past vulnerabilities, named by advisory id. The TLS, permission and user tests cover the
 * remaining advisories.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type MessageInit, type RequestOp, SERVICES } from '@quorate/proto';
import { PASSWORD, setUpAuth } from '@quorate/testkit/servers/auth-server';
import { LEASE } from '@quorate/testkit/servers/permission-table';
import {
  assertEtcdError,
  base64,
  bytes,
  call,
  postJson,
  runEtcd,
  text,
  WatchCall,
} from '@quorate/testkit/servers/server';
import { authSettings } from '../../src/config/auth-settings.js';

const AUTH = SERVICES['etcdserverpb.Auth'];
const KV = SERVICES['etcdserverpb.KV'];
const LEASES = SERVICES['etcdserverpb.Lease'];
const MINE = bytes('mine');

test('etcd security advisories', async (t) => {
  const server = await runEtcd(t, { isAudited: true });
  const tokens = await setUpAuth(server);
  const [root, reader, writer] = [{ token: tokens.root }, { token: tokens.reader }, { token: tokens.writer }];
  const transact = (operation: MessageInit<RequestOp>): Promise<unknown> =>
    call(server, KV.Txn, { success: [operation] }, writer);

  await t.test('GHSA-rfx7-8w68-q57q: every operation in a nested transaction is authorized', async () => {
    for (const kind of ['requestPut', 'requestRange', 'requestDeleteRange']) {
      const nested = (key: string, depth: number): MessageInit<RequestOp> =>
        depth === 0
          ? { [kind]: { key: bytes(key) } }
          : { requestTxn: { [depth % 2 === 0 ? 'failure' : 'success']: [nested(key, depth - 1)] } };
      for (const depth of [1, 2, 5]) {
        await transact(nested('shared', depth));
        await assertEtcdError(transact(nested('other', depth)), 'PermissionDenied');
      }
    }
  });

  await t.test(
    'GHSA-x35m-3gp4-4fh5: a put in a transaction cannot bypass the permission checks for prev_kv and leases',
    async () => {
      const { ID: lease } = await call(server, LEASES.LeaseGrant, { TTL: 1000 }, root);
      await call(server, KV.Put, { key: bytes('other'), lease }, root);
      await transact({ requestPut: { key: MINE, lease: LEASE } });
      await assertEtcdError(transact({ requestPut: { key: MINE, lease } }), 'PermissionDenied');
      await assertEtcdError(transact({ requestPut: { key: MINE, prevKv: true } }), 'PermissionDenied');
    },
  );

  await t.test('GHSA-xg4h-6gfc-h4m8: read permission on one key does not allow an open-ended watch', async (t) => {
    const watching = new WatchCall(server, reader);
    t.after(() => watching.stream.cancel());
    watching.create({ key: MINE });
    assert.equal((await watching.next()).canceled, false);
    watching.create({ key: MINE, rangeEnd: bytes('\0') });
    assert.match((await watching.next()).cancelReason, /permission denied$/u);
  });

  await t.test("GHSA-3p4g-rcw5-8298: a lease's keys are listed only for users who can read them", async () => {
    const request = { ID: LEASE, keys: true };
    assert.deepEqual((await call(server, LEASES.LeaseTimeToLive, request, reader)).keys.map(text), ['mine']);
    await assertEtcdError(call(server, LEASES.LeaseTimeToLive, request, writer), 'PermissionDenied');
    assert.deepEqual((await call(server, LEASES.LeaseTimeToLive, { ID: LEASE }, writer)).keys, []);
  });

  await t.test(
    'GHSA-vjg6-93fv-qv64: a user without a password cannot log in, and each attempt is audited',
    async () => {
      await call(server, AUTH.UserAdd, { name: 'robot', password: PASSWORD, options: { noPassword: true } }, root);
      for (const password of ['', PASSWORD]) {
        const before = server.entries.length;
        await assertEtcdError(call(server, AUTH.Authenticate, { name: 'robot', password }), 'AuthFailed');
        assert.deepEqual(
          server.entries.slice(before).map((entry) => [entry.call, entry.about, entry.outcome]),
          [['Authenticate', { name: 'robot' }, 'etcdserver: authentication failed, invalid user ID or password']],
        );
      }
    },
  );

  await t.test('GHSA-4993-m7g5-r9hh: a new password must have at least eight characters by default', async () => {
    assert.equal(authSettings.passwordBytesMin.default, 8);
    const tooShort = { details: 'etcdserver: the password is too short: it must be at least 8 bytes' };
    for (const password of ['', '1234567']) {
      await assert.rejects(call(server, AUTH.UserAdd, { name: 'anna', password }, root), tooShort);
      await assert.rejects(call(server, AUTH.UserChangePassword, { name: 'outsider', password }, root), tooShort);
    }
    await call(server, AUTH.UserAdd, { name: 'anna', password: '12345678' }, root);
  });

  await t.test("etcd#22065: one user's response is not replayed to another user", async () => {
    for (const serializable of [true, false]) {
      for (const range of [{ key: MINE }, { key: MINE, rangeEnd: bytes('n'), sortTarget: 'MOD' }] as const) {
        assert.equal((await call(server, KV.Range, { ...range, serializable }, root)).kvs.length, 1);
        await assertEtcdError(call(server, KV.Range, { ...range, serializable }, writer), 'PermissionDenied');
        await assertEtcdError(call(server, KV.Range, { ...range, serializable }), 'UserEmpty');
      }
    }
    for (const [authorization, status] of [
      [tokens.reader, 200],
      [tokens.writer, 403],
    ] as const) {
      const headers = { authorization };
      assert.equal((await postJson(server, '/v3/kv/range', { key: base64('mine') }, headers)).status, status);
      assert.equal((await fetch(`http://${server.address}/key/mine`, { headers })).status, status);
    }
  });
});
