/** `quorate migrate --users` copies users and roles, and gives the users new passwords. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { Client } from '@quorate/client';
import { SERVICES } from '@quorate/proto';
import { quorate } from '@quorate/testkit/servers/command-line';
import { guard, PASSWORD } from '@quorate/testkit/servers/guarded-server';
import { call, runEtcd } from '@quorate/testkit/servers/server';
import { copyUsers } from '../../src/migrate/users.js';

test('users and roles are copied, and a second time nothing changes', async (t) => {
  const [from, to] = [await runEtcd(t), await runEtcd(t)];
  await guard(from);
  const source = new Client({ endpoints: [from.address], auth: { user: 'root', password: PASSWORD } });
  const target = new Client({ endpoints: [to.address] });
  t.after(() => Promise.all([source.close(), target.close()]));
  const passwords = new Map<string, string>();
  const keep = (user: string, password: string): unknown => passwords.set(user, password);
  const { added, roles, isEnabled } = await copyUsers(source, target, keep);
  assert.deepEqual([...passwords.keys()], added);
  assert.deepEqual([added, roles, isEnabled], [['outsider', 'reader', 'root', 'writer'], 2, true]);
  assert.deepEqual(await target.auth.permissionsOf('reads'), await source.auth.permissionsOf('reads'));
  assert.deepEqual(await target.auth.rolesOf('root'), ['root']);
  await target.auth.enable();
  const root = new Client({ endpoints: [to.address], auth: { user: 'root', password: passwords.get('root') ?? '' } });
  t.after(() => root.close());
  const { revision } = await root.auth.status();
  assert.deepEqual((await copyUsers(source, root, keep)).added, []);
  assert.equal((await root.auth.status()).revision, revision);
});

test('a target that is refused gets no users', async (t) => {
  const dir = mkdtempSync(path.join(tmpdir(), 'quorate-migrate-'));
  t.after(() => rmSync(dir, { recursive: true }));
  const [from, to] = [await runEtcd(t), await runEtcd(t)];
  await call(from, SERVICES['etcdserverpb.Auth'].UserAdd, { name: 'anna', options: { noPassword: true } });
  await to.member.kv.put('a', '1');
  const { code } = await quorate([
    'migrate',
    '--from',
    from.address,
    '--to',
    to.address,
    '--users',
    path.join(dir, 'users'),
  ]);
  assert.deepEqual([code, to.member.door.rights().auth.users.size], [1, 0]);
});

test('the responses of etcd 3.4 to logins tell that it asks for users, and who has no password', async (t) => {
  const [from, to] = [await runEtcd(t), await runEtcd(t)];
  const [source, target] = [new Client({ endpoints: [from.address] }), new Client({ endpoints: [to.address] })];
  t.after(() => Promise.all([source.close(), target.close()]));
  await source.auth.addUser('anna');
  const unknown = { ...SERVICES['etcdserverpb.Auth'].AuthStatus, path: '/etcdserverpb.Auth/Unknown' };
  t.mock.method(source.auth, 'status', () => target.call(unknown, {}));
  assert.equal((await copyUsers(source, source, assert.fail)).isEnabled, false);
  const refusal = (await target.call(unknown, {}).catch((error: unknown) => error)) as Error;
  t.mock.method(source, 'call', (_method: unknown, { name }: { name: string }) => {
    const reason = name === 'anna' ? 'password was given for no password user' : 'invalid user ID or password';
    return Promise.reject(Object.assign(refusal, { message: `authentication failed, ${reason}` }));
  });
  assert.equal((await copyUsers(source, target, assert.fail)).isEnabled, true);
  assert.equal(to.member.door.rights().auth.users.get('anna')?.passwordHash, '');
});
