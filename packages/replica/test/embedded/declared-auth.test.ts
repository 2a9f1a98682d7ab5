/** Tests how open() fails when its `auth` option cannot be applied. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { declareAuth } from '../../src/embedded/declared-auth.js';
import { MemberAuth } from '../../src/embedded/member-auth.js';
import { open } from '../../src/index.js';
import { type Member, QuorateError } from '../../src/member/interface/api.js';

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
  t.mock.method(MemberAuth.prototype, 'status', () => Promise.reject(new QuorateError('no-leader', 'rejected', '')));
  const member = { ready: () => {}, cluster: { status: () => ({ clusterVersion: 1 }) } } as unknown as Member;
  await assert.rejects(declareAuth(member, { rootPassword: 'x' }, 0), { code: 'no-leader' });
});
