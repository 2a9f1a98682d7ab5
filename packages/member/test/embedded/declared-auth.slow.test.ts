/** Tests how open() fails when its `auth` option cannot be applied. */

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { StoreError } from '@quorate/api';
import { declareAuth } from '../../src/embedded/declared-auth.js';
import { MemberAuth } from '../../src/embedded/member-auth.js';
import { open } from '../../src/index.js';
import { type Member } from '../../src/member/interface/api.js';

test('a rejected auth configuration changes nothing', async (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'quorate-users-'));
  t.after(() => rmSync(dir, { recursive: true }));
  const first = await open({ dir, auth: { rootPassword: 'old', users: [{ name: 'anna' }] } });
  const before = await first.auth.status();
  await first.close();
  const role = { name: 'r', permissions: [] };
  const permissions = [
    { access: 'read', prefix: 'a' },
    { access: 'write', from: 'a', to: 'b' },
  ] as const;
  for (const wrong of [
    { users: [{ name: 'anna', password: 'x' }] },
    { roles: [role, role] },
    { roles: [{ name: 'r', permissions }] },
  ]) {
    await assert.rejects(open({ dir, auth: { rootPassword: 'new', ...wrong } }), { code: 'invalid-argument' });
  }
  const second = await open({ dir });
  const after = await second.auth.status();
  await second.close();
  assert.deepEqual(after, before);
});

test('declareAuth() fails instead of waiting forever for a cluster upgrade when there is no leader', async (t) => {
  t.mock.method(MemberAuth.prototype, 'status', () => Promise.reject(new StoreError('no-leader', 'rejected', '')));
  const member = { ready: () => {}, cluster: { status: () => ({ clusterVersion: 1 }) } } as unknown as Member;
  await assert.rejects(declareAuth(member, { rootPassword: 'x' }, 0), { code: 'no-leader' });
});

test('open() revokes what an earlier auth has declared, and keeps what a call has granted', async (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'quorate-users-'));
  t.after(() => rmSync(dir, { recursive: true }));
  const wide = [
    { access: 'read', prefix: '' },
    { access: 'read', key: Buffer.from([0xff, 0]) },
    { access: 'read', from: 'quorate:backup', to: 'quorate:backup' },
  ] as const;
  const audit = { name: 'audit', permissions: [{ access: 'read', prefix: 'salaries/' }] } as const;
  const users = [{ name: 'anna', roles: ['support', 'root'] }, { name: 'zoë' }, { name: 'gone' }];
  const roles = [{ name: 'support', permissions: wide }, audit];

  const first = await open({ dir, auth: { rootPassword: 'x', roles, users } });
  await first.auth.deleteUser('gone');
  await first.auth.addUser('carl');
  await first.auth.grantRole('carl', 'audit');
  await first.auth.grantPermission('support', 'read', { prefix: 'notes/' });
  await first.close();
  await (await open({ dir })).close();

  const auth = {
    rootPassword: 'x',
    roles: [{ name: 'support', permissions: [{ access: 'read', prefix: 'tickets/' }] }],
    users: [{ name: 'anna', roles: ['support'] }],
  } as const;
  const second = await open({ dir, auth });
  const { revision } = await second.auth.status();
  await second.close();

  const third = await open({ dir, auth });
  assert.equal((await third.auth.status()).revision, revision);
  assert.deepEqual(await third.auth.users(), ['anna', 'carl', 'root']);
  assert.deepEqual(await third.auth.rolesOf('anna'), ['support']);
  const keys = (await third.auth.permissionsOf('support')).map(({ key }) => String(key));
  assert.deepEqual(keys, ['notes/', 'tickets/']);
  await assert.rejects(third.auth.kvOf('carl').get('salaries/anna'), { kind: 'denied' });
  await third.close();
});
