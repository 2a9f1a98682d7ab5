/** Tests the web page's calls about users and roles. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type PageClient, runPage } from '@quorate/testkit/servers/page-calls';
import type { AccessVerdict, Permission, Role, User } from '@quorate/ui/protocol/users';

function textOf({ type, shape, key, end }: Permission): string {
  return `${type} ${shape} ${key.text}${end === undefined ? '' : ` ${end.text}`}`;
}

async function may(page: PageClient, user: string, action: string, key: string, isPrefix = false): Promise<string> {
  const { isAllowed, roles, isJoint }: AccessVerdict = await page.call('user/may', { user, action, key, isPrefix });
  return isAllowed ? roles.map(({ text }) => text).join(isJoint ? ' and ' : ' or ') : 'no';
}

const namesOf = async (client: PageClient, call: string): Promise<string> => {
  const { rows, total } = await client.call(call);
  return [total, ...rows.map(({ name }: Role) => name.text)].join(' ');
};

test("a permission check combines all of a user's roles and reports which roles grant access", async (t) => {
  const { store, page } = await runPage(t, { users: { zoë: { 'a/': 'readwrite', 'log/': 'write' } } });
  const grants = [
    ['low', 'read', { from: 'm', to: 'n5' }],
    ['high', 'read', { from: 'n5', to: 'p' }],
    ['more', 'read', { prefix: 'a/b/' }],
    ['one', 'write', { key: 'n1' }],
  ] as const;
  for (const [role, access, keys] of grants) {
    await store.auth.addRole(role);
    await store.auth.grantPermission(role, access, keys);
    await store.auth.grantRole('zoë', role);
  }
  const root = await page.logIn('root');
  const { permissions }: User = await root.call('user', { name: 'zoë' });
  assert.deepEqual(permissions.first.map(textOf), [
    'readwrite prefix a/',
    'write prefix log/',
    'read range m p',
    'readwrite key n1',
  ]);
  const questions = [
    ['read', 'a/b/c', false, 'more or zoë'],
    ['write', 'a/b/c', false, 'zoë'],
    ['read', 'n', true, 'high and low'],
    ['write', 'n', true, 'no'],
    ['read', 'log/1', false, 'no'],
    ['read', '', true, 'no'],
    ['write', 'quorate/schedules/a/s/last', false, 'zoë'],
    ['read', 'quorate/queues/a/q/', false, 'zoë'],
    ['administer', '', false, 'no'],
  ] as const;
  for (const [action, key, isPrefix, expected] of questions) {
    assert.equal(await may(root, 'zoë', action, key, isPrefix), expected, `${action} ${key}`);
  }
  assert.equal(await may(root, 'root', 'administer', ''), 'root');

  await store.auth.disable();
  assert.deepEqual([(await page.call('users')).isEnabled, await may(page, 'zoë', 'read', 'x')], [false, 'no']);
});

test('non-root users cannot see other users or roles, and password hashes are never shown', async (t) => {
  const { page } = await runPage(t, { users: { zoë: { 'a/': 'read' }, bob: { 'b/': 'read' } } });
  const [zoe, root] = [await page.logIn('zoë'), await page.logIn('root')];
  assert.deepEqual([await namesOf(zoe, 'users'), await namesOf(zoe, 'roles')], ['1 zoë', '1 zoë']);
  assert.deepEqual([await namesOf(root, 'users'), await namesOf(root, 'roles')], ['3 bob root zoë', '3 bob root zoë']);
  assert.equal(await may(zoe, 'zoë', 'read', 'a/1'), 'zoë');
  for (const name of ['bob', 'absent']) {
    const question = { user: name, action: 'read', key: 'b/1', isPrefix: false };
    const outcomes = [zoe.outcome('user', { name }), zoe.outcome('role', { name }), zoe.outcome('user/may', question)];
    assert.deepEqual(new Set(await Promise.all(outcomes)), new Set(['403 permission-denied']));
  }
  assert.equal(await root.outcome('user', { name: 'absent' }), '404 not-found');
  assert.deepEqual(Object.keys(await root.call('user', { name: 'bob' })), ['name', 'roles', 'isRoot', 'permissions']);
});
