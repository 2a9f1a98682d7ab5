/** Tests authentication in an embedded member. The host process has all permissions, and may also act as any user. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { STEADY_ELECTION_MS } from '@quorate/testkit/common/waiting';
import { type OpenOptions, open } from '../../src/index.js';

// The directories go after all members have closed, because an open member would write its files again.
const root = mkdtempSync(join(tmpdir(), 'quorate-users-'));
after(() => rmSync(root, { recursive: true }));
const newFolder = (): string => mkdtempSync(join(root, 'data-'));

test('in-process calls bypass permissions unless they are made as a user', async (t) => {
  const dir = newFolder();
  let member = await open({ dir });
  t.after(() => member.close());
  const { auth } = member;
  await assert.rejects(auth.enable(), /root user does not exist/u);
  await auth.addUser('root', 'a good password');
  await auth.grantRole('root', 'root');
  await auth.addUser('ánna');
  await assert.rejects(auth.changePassword('ánna', 'a good password'), /added without a password/);
  await auth.addRole('worker');
  await auth.grantPermission('worker', 'readwrite', { prefix: 'jobs/' });
  await auth.grantRole('ánna', 'worker');
  await auth.enable();
  await member.kv.put('other', 'by the process itself');
  await member.kv.compact(2);
  const anna = auth.kvOf('ánna');
  await anna.put('jobs/1', 'x');
  assert.equal((await anna.get('jobs/1'))?.value.toString(), 'x');
  const denied = { code: 'permission-denied' };
  await assert.rejects(anna.get('other'), denied);
  await assert.rejects(anna.put('other', 'x'), denied);
  await assert.rejects(anna.range(), denied);
  await assert.rejects(anna.compact(3), denied);
  await assert.rejects(auth.kvOf('').get('jobs/1'), denied);
  await member.close();
  member = await open({ dir });
  assert.deepEqual(await member.auth.users(), ['root', 'ánna']);
  assert.deepEqual(await member.auth.rolesOf('ánna'), ['worker']);
  assert.equal((await member.auth.status()).enabled, true);
  const [permission] = await member.auth.permissionsOf('worker');
  assert.deepEqual([permission?.access, permission?.rangeEnd.toString()], ['readwrite', 'jobs0']);
  await member.auth.disable();
  await member.auth.kvOf('nobody').put('other', 'everybody may');
});

const AUTH = {
  rootPassword: 'a good password',
  roles: [{ name: 'worker', permissions: [{ access: 'readwrite', prefix: 'jobs/' }] }],
  users: [{ name: 'ánna', roles: ['worker'] }],
} as const;

test('open({ auth }) updates only the users and roles that differ from the stored configuration', async () => {
  const dir = newFolder();
  const revisionWith = async (rootPassword: string): Promise<number> => {
    const member = await open({ dir, auth: { ...AUTH, rootPassword } });
    try {
      await member.auth.kvOf('ánna').put('jobs/1', 'x');
      await assert.rejects(member.auth.kvOf('ánna').get('other'), { code: 'permission-denied' });
      return (await member.auth.status()).revision;
    } finally {
      await member.close();
    }
  };
  const revision = await revisionWith('first');
  assert.equal(await revisionWith('first'), revision);
  assert.equal(await revisionWith('second'), revision + 1);
});

test('several members can open concurrently with the same `auth` option', async () => {
  const dir = newFolder();
  const placeOf = (name: string): OpenOptions => ({
    dir: join(dir, name),
    name,
    peer: { listen: 'localhost:0' },
    electionMs: STEADY_ELECTION_MS,
  });
  const first = await open(placeOf('a'));
  const others = await Promise.all(
    ['b', 'c'].map((name) => open({ ...placeOf(name), auth: AUTH, join: (request) => first.cluster.join(request) })),
  );
  try {
    assert.deepEqual(await first.auth.status(), { enabled: true, revision: 11 });
  } finally {
    await Promise.all([first, ...others].map((member) => member.close({ timeoutMs: 100 })));
  }
  await assert.rejects(open({ ...placeOf('b'), auth: AUTH, signal: AbortSignal.timeout(200) }), { code: 'stopped' });
});

test('an invalid auth option is rejected without revealing a password', async () => {
  const dir = newFolder();
  const permissions = [{}, { key: '' }, { key: 'a', prefix: 'a' }, { prefix: 'a', to: 'b' }, { from: 'b', to: 'a' }];
  const users = [{ anna: '4711' }, ['anna:4711'], [{ name: 'root' }], [{ name: 'anna', roles: ['missing'] }]];
  for (const auth of [
    'root:4711',
    {},
    { rootPassword: 4711 },
    ...users.map((wrong) => ({ rootPassword: 'x', users: wrong })),
    ...permissions.map((keys) => ({
      rootPassword: 'x',
      roles: [{ name: 'r', permissions: [{ access: 'read', ...keys }] }],
    })),
  ]) {
    await assert.rejects(open({ dir, auth: auth as never }), { code: 'invalid-argument', message: /^auth(?!.*4711)/u });
  }
});

test('size limits are enforced on users, roles and their names', async (t) => {
  const member = await open({ dir: newFolder(), auth: AUTH, electionMs: STEADY_ELECTION_MS });
  t.after(() => member.close());
  await member.ready();
  const { auth } = member;
  await auth.addUser('x'.repeat(1024));
  const tooLong = { code: 'invalid-argument', message: /1025 bytes; allowed: 1024/ };
  await assert.rejects(auth.addUser('x'.repeat(1025)), tooLong);
  await assert.rejects(auth.addRole('x'.repeat(1025)), tooLong);
  const grant = (n: number) => auth.grantPermission('worker', 'read', { prefix: String(n).padEnd(500_000, 'k') });
  await assert.rejects(async () => {
    for (let n = 0; n < 70; n += 1) await grant(n);
  }, /users and roles would take more than \d+ bytes/);
  await auth.grantPermission('worker', 'write', { prefix: '0'.padEnd(500_000, 'k') });
  await auth.deleteRole('worker');
  await auth.addRole('worker');
  // The size limit for users and roles must also hold for concurrent grants. Each grant below would fit if checked
  // alone, but together they exceed the limit.
  await Promise.all(Array.from({ length: 30 }, (_, n) => grant(n)));
  await Promise.allSettled(Array.from({ length: 60 }, (_, n) => grant(30 + n)));
  assert.ok((await auth.permissionsOf('worker')).length <= 67);
});

test('an increment made as a user returns the computed value', async (t) => {
  const member = await open({ dir: newFolder(), auth: AUTH });
  t.after(() => member.close());
  await member.ready();
  assert.equal(await member.auth.kvOf('root').increment('n', { by: 7 }), 7);
});
