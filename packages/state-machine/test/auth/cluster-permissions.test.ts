/** Tests the permissions `backup` and `monitor`. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type AccessRequest, Authorizer } from '../../src/auth/authorizer.js';
import { applyAuthChange } from '../../src/auth/changes.js';
import { grantOf } from '../../src/auth/cluster-permissions.js';
import { type AuthChange, type AuthState, NO_AUTH, type Permission } from '../../src/model/auth-types.js';

const BACKUP: Permission = { type: 'readwrite', key: 'quorate:backup', rangeEnd: 'quorate:backup' };
const DEMANDS: readonly AccessRequest[] = [
  { kind: 'backup' },
  { kind: 'monitor' },
  { kind: 'root' },
  { kind: 'watch', key: BACKUP.key, rangeEnd: undefined },
];

/** Returns the demands that a user meets whose only role is called `backup`. */
function allowedAfter(grant: AuthChange): readonly string[] | string {
  let state: AuthState = { ...NO_AUTH, isEnabled: true };
  const changes: readonly AuthChange[] = [
    { change: 'add-user', user: 'anna', passwordHash: '' },
    { change: 'add-role', role: 'backup' },
    { change: 'grant-role', user: 'anna', role: 'backup' },
    grant,
  ];
  for (const change of changes) {
    const next = applyAuthChange(state, change);
    if (typeof next === 'string') return next;
    state = next;
  }
  const judge = new Authorizer(state, { ids: () => [], keysOf: () => [], span: () => undefined }, () => 6);
  return DEMANDS.filter(
    (demand) => judge.refusalOf({ user: 'anna', revision: state.revision }, demand) === undefined,
  ).map(({ kind }) => kind);
}

test('a cluster permission such as "backup" does not allow any other action', () => {
  assert.deepEqual(allowedAfter(grantOf('backup', BACKUP)), ['backup']);
  assert.deepEqual(
    allowedAfter(grantOf('backup', { type: 'read', key: 'quorate:monitor', rangeEnd: 'quorate:monitor' })),
    ['monitor'],
  );
});

test("neither a role's name nor a key permission confers a cluster permission", () => {
  assert.deepEqual(allowedAfter(grantOf('backup', { ...BACKUP, key: '\0', rangeEnd: '\0' })), ['watch']);
  assert.deepEqual(allowedAfter(grantOf('backup', { ...BACKUP, rangeEnd: undefined })), ['watch']);
  assert.equal(allowedAfter({ change: 'grant-permission', role: 'backup', ...BACKUP }), 'auth-invalid');
  assert.equal(
    allowedAfter({ change: 'grant-cluster-permission', role: 'backup', ...BACKUP, rangeEnd: '\0' }),
    'auth-invalid',
  );
});
