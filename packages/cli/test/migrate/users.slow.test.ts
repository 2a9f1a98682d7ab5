/** `quorate migrate --users` copies users and roles, and gives the users new passwords. */

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { Client } from '@quorate/client';
import { grpcError } from '@quorate/client/errors';
import { ETCD_ERRORS, SERVICES } from '@quorate/proto';
import { EtcdServers, QUORATE_ETCD } from '@quorate/testkit';
import { storeOf } from '@quorate/testkit/common/store-of';
import { PASSWORD, setUpAuth } from '@quorate/testkit/servers/auth-server';
import { quorate } from '@quorate/testkit/servers/command-line';
import { call, runEtcd, until } from '@quorate/testkit/servers/server';
import { PROGRESS_MARKER_KEY } from '../../src/migrate/target.js';
import { copyUsers, isAuthEnabled } from '../../src/migrate/users.js';

/** Starts a real member, because all members of runEtcd() share one cluster id, which a migration refuses. */
async function otherCluster(t: TestContext): Promise<{ readonly address: string; readonly target: Client }> {
  const servers = await EtcdServers.start({ command: QUORATE_ETCD });
  const { address } = servers.member(0);
  const target = new Client({ endpoints: [address] });
  t.after(() => target.close().then(() => servers.stop()));
  return { address, target };
}

test('copying users and roles is idempotent', async (t) => {
  const [from, to] = [await runEtcd(t), await runEtcd(t)];
  await setUpAuth(from);
  const source = new Client({ endpoints: [from.address], auth: { user: 'root', password: PASSWORD } });
  const target = new Client({ endpoints: [to.address] });
  t.after(() => Promise.all([source.close(), target.close()]));
  const passwords = new Map<string, string>();
  const keep = (user: string, password: string): unknown => passwords.set(user, password);
  const { added, roles } = await copyUsers(source, target, keep);
  assert.deepEqual([...passwords.keys()], added);
  assert.deepEqual([added, roles, await isAuthEnabled(source)], [['outsider', 'reader', 'root', 'writer'], 2, true]);
  assert.deepEqual(await target.auth.permissionsOf('reads'), await source.auth.permissionsOf('reads'));
  assert.deepEqual(await target.auth.rolesOf('root'), ['root']);
  await target.auth.enable();
  const root = new Client({ endpoints: [to.address], auth: { user: 'root', password: passwords.get('root') ?? '' } });
  t.after(() => root.close());
  const { revision } = await root.auth.status();
  assert.deepEqual((await copyUsers(source, root, keep)).added, []);
  assert.equal((await root.auth.status()).revision, revision);
});

test('a permission whose range starts at the empty key is not copied, since etcd 3.4 ignores it', async (t) => {
  const [from, to] = [await runEtcd(t), await runEtcd(t)];
  const [source, target] = [new Client({ endpoints: [from.address] }), new Client({ endpoints: [to.address] })];
  t.after(() => Promise.all([source.close(), target.close()]));
  await source.auth.addRole('app');
  const permission = { access: 'readwrite', key: Buffer.alloc(0), rangeEnd: Buffer.of(0) };
  t.mock.method(source.auth, 'permissionsOf', () => Promise.resolve([permission]));
  await copyUsers(source, target, assert.fail);
  assert.deepEqual(await target.auth.permissionsOf('app'), []);
});

test('user and role changes made during a migration are copied at the cut-over', async (t) => {
  const dir = mkdtempSync(path.join(tmpdir(), 'quorate-migrate-'));
  t.after(() => rmSync(dir, { recursive: true }));
  const [from, to] = [await runEtcd(t), await otherCluster(t)];
  const [source, target] = [new Client({ endpoints: [from.address] }), to.target];
  t.after(() => source.close());
  await target.auth.addUser('own');
  for (const role of ['app', 'gone']) await source.auth.addRole(role);
  for (const key of ['lowered', 'revoked']) await source.auth.grantPermission('app', 'readwrite', { key });
  for (const user of ['anna', 'ben']) {
    await source.auth.addUser(user);
    for (const role of ['app', 'gone']) await source.auth.grantRole(user, role);
  }
  const words = ['migrate', '--from', from.address, '--to', to.address, '--users', path.join(dir, 'users')];
  const others = process.listeners('SIGINT');
  const migrated = quorate(words);
  await until(
    async () => (await storeOf(target).kv.get(PROGRESS_MARKER_KEY)) !== undefined,
    'the progress marker is written',
  );
  await source.auth.deleteUser('anna');
  await source.auth.deleteRole('gone');
  await source.auth.revokeRole('ben', 'app');
  await source.auth.revokePermission('app', { key: 'revoked' });
  await source.auth.grantPermission('app', 'read', { key: 'lowered' });
  await source.auth.addUser('carl');
  // Only the command gets the interrupt, because the test kit would stop the target.
  for (const listener of process.listeners('SIGINT')) if (!others.includes(listener)) listener('SIGINT');
  const { code, err } = await migrated;
  assert.equal(code, 0, err);
  assert.deepEqual(await target.auth.users(), ['ben', 'carl', 'own']);
  assert.deepEqual([await target.auth.roles(), await target.auth.rolesOf('ben')], [['app'], []]);
  assert.deepEqual(await target.auth.permissionsOf('app'), await source.auth.permissionsOf('app'));
  assert.deepEqual(err.match(/(?<=warning: ).* exists only on the target/gu), [
    'the user "own" exists only on the target',
  ]);
});

test('no users are copied to a target that fails validation', async (t) => {
  const dir = mkdtempSync(path.join(tmpdir(), 'quorate-migrate-'));
  t.after(() => rmSync(dir, { recursive: true }));
  const [from, to] = [await runEtcd(t), await otherCluster(t)];
  await call(from, SERVICES['etcdserverpb.Auth'].UserAdd, { name: 'anna', options: { noPassword: true } });
  await storeOf(to.target).kv.put('a', '1');
  const { code, err } = await quorate([
    'migrate',
    '--from',
    from.address,
    '--to',
    to.address,
    '--users',
    path.join(dir, 'users'),
  ]);
  assert.match(err, /the target is not empty/u);
  assert.deepEqual([code, await to.target.auth.users()], [1, []]);
});

test('copying users from etcd 3.4 detects passwordless users by attempting to log in', async (t) => {
  const [from, to] = [await runEtcd(t), await runEtcd(t)];
  const [source, target] = [new Client({ endpoints: [from.address] }), new Client({ endpoints: [to.address] })];
  t.after(() => Promise.all([source.close(), target.close()]));
  await source.auth.addUser('anna');
  const unknown = { ...SERVICES['etcdserverpb.Auth'].AuthStatus, path: '/etcdserverpb.Auth/Unknown' };
  t.mock.method(source.auth, 'status', () => target.call(unknown, {}));
  assert.equal(await isAuthEnabled(source), false);
  t.mock.method(source, 'call', (_method: unknown, { name }: { name: string }) => {
    const { grpcCode, text } = ETCD_ERRORS[name === 'anna' ? 'NoPasswordUser' : 'AuthFailed'];
    return Promise.reject(grpcError(grpcCode, 'rejected', text));
  });
  assert.equal(await isAuthEnabled(source), true);
  await copyUsers(source, target, assert.fail);
  assert.equal(to.member.executor.rights().auth.users.get('anna')?.passwordHash, '');
});

test('the keys of a source with authentication are copied only to a target with authentication', async (t) => {
  const [from, { address, target }] = [await runEtcd(t), await otherCluster(t)];
  await from.member.kv.put('secret', 'value');
  await setUpAuth(from);
  const login = `root:${PASSWORD}`;
  const words = ['migrate', '--from', from.address, '--from-user', login, '--to', address, '--until-synced'];

  const refused = await quorate(words);
  assert.match(refused.err, /nothing was copied: .*`quorate auth enable`/u);
  const { count, revision } = await storeOf(target).kv.range({ prefix: '' });
  assert.deepEqual([refused.code, count, revision], [1, 0, 1]);

  await target.auth.addUser('root', PASSWORD);
  await quorate(['auth', 'enable', '-e', address]);
  const copied = await quorate([...words, '--to-user', login]);
  assert.equal(copied.code, 0, copied.err);
});
