/** The cost of permission checks on large roles and leases, and the verdicts that spare them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { apply, platform, put } from '@quorate/testkit/common/store';
import { Authorizer } from '../../src/auth/authorizer.js';
import { CACHED_RANGES_MAX, RoleUnionCache } from '../../src/auth/unions.js';
import { type AccessRequest, type AuthState, NO_AUTH, StateMachine } from '../../src/index.js';
import { KeyRanges } from '../../src/keyspace/key-ranges.js';

const MARKERS = 3_000;
const RENEW: AccessRequest = { kind: 'lease-renew', lease: 7n, timeMs: 0 };
const STATE: AuthState = {
  ...NO_AUTH,
  isEnabled: true,
  users: new Map([['anna', { name: 'anna', passwordHash: '', passwordRevision: 1, roles: ['own'] }]]),
  roles: new Map([['own', { name: 'own', permissions: [{ type: 'readwrite', key: 'a/', rangeEnd: 'a0' }] }]]),
};

/** Lease 7 has many markers of anna's. `check` returns her verdict, and roughly how many of the keys it has visited. */
function setUp() {
  const store = new StateMachine(platform);
  const { keyspace } = store;
  const attach = (key: string): unknown => apply(store, { ...put(key, ''), lease: 7n });
  apply(store, { kind: 'lease-grant', lease: 7n, ttlSeconds: 60, timeMs: 0 });
  for (let at = 0; at < MARKERS; at++) attach(`quorate/once/a/b#${at}`);
  const judge = new Authorizer(STATE, keyspace.leasesForAuth, () => 7);
  const check = (demand: AccessRequest, ifCostly?: 'allowed' | 'denied'): string => {
    const before = keyspace.workBytes;
    const code = judge.refusalOf({ user: 'anna', revision: STATE.revision }, demand, ifCostly);
    const work = keyspace.workBytes - before;
    return `${code ?? 'allowed'} after ${work === 0 ? 'none' : work < 10_000 ? 'few' : 'all'}`;
  };
  const deleteLazily = (key: string, rangeEnd: string): void => {
    for (let at = 0; at < 5_000; at++) apply(store, put(`${key}${at}`, ''));
    apply(store, { kind: 'delete', key, rangeEnd, returnPrevious: false });
    assert.notEqual(keyspace.leases.detachIfDeleted, undefined);
  };
  return { attach, check, deleteLazily };
}

test('the result of a permission check on a lease with many keys is cached', () => {
  const { attach, check } = setUp();
  assert.equal(check(RENEW, 'denied'), 'permission-denied after few');
  assert.equal(check(RENEW), 'allowed after all');
  assert.equal(check(RENEW, 'denied'), 'allowed after none');
  attach('z');
  const demands: AccessRequest[] = [RENEW, { kind: 'lease-revoke', lease: 7n }];
  for (const demand of demands) assert.equal(check(demand, 'allowed'), 'allowed after few');
  assert.match(check({ ...put('b', ''), lease: 7n }, 'allowed'), /^permission-denied/);
  assert.equal(check(RENEW), 'permission-denied after all');
  assert.equal(check(RENEW, 'allowed'), 'permission-denied after none');
});

test('a cached "permission denied" for a lease is cleared when the forbidden key is deleted', () => {
  const { attach, check, deleteLazily } = setUp();
  attach('z');
  deleteLazily('b', 'c');
  assert.equal(check(RENEW), 'permission-denied after all');
  assert.equal(check(RENEW), 'permission-denied after none');
  deleteLazily('y', 'zz');
  assert.equal(check(RENEW), 'allowed after all');
});

const roleOf = (name: string, key: string, rangeEnd: string) =>
  [name, { name, permissions: [{ type: 'read', key, rangeEnd }] }] as const;

test("a role's key ranges are built once and shared by all users with that role", (t) => {
  const names = ['anna', 'ben', 'cleo'];
  const state: AuthState = {
    ...STATE,
    users: new Map(
      names.map((name) => [name, { name, passwordHash: '', passwordRevision: 1, roles: [name, 'shared'] }]),
    ),
    roles: new Map([roleOf('shared', 'a', 'b'), ...names.map((name) => roleOf(name, 'b', `b${name}`))]),
  };
  const judge = new Authorizer(state, new StateMachine(platform).keyspace.leasesForAuth, () => 7);
  const { mock } = t.mock.method(KeyRanges.prototype, 'add');
  const demand = { kind: 'watch', key: 'a', rangeEnd: 'bben' } as const;
  assert.deepEqual(
    names.map((user) => judge.refusalOf({ user, revision: state.revision }, demand)),
    ['permission-denied', undefined, undefined],
  );
  assert.equal(mock.callCount(), state.roles.size);
});

test("the key ranges of a user's roles are merged and cached only after many lookups", (t) => {
  const unions = new RoleUnionCache();
  const keys = Array.from({ length: CACHED_RANGES_MAX }, (_, at) => ({ key: `k${at}`, rangeEnd: undefined }));
  const large = new KeyRanges(keys);
  const users = [0, 1, 2].map(() => [large, new KeyRanges()]);
  const { mock } = t.mock.method(KeyRanges.prototype, 'addAll');
  const mergesAfter = (user: number, count: number): number => {
    assert.ok(keys.slice(0, count).every((key) => unions.cover(users[user] ?? [], key)));
    return mock.callCount() / 2;
  };
  assert.deepEqual(
    [0, 1, 2].map((user) => mergesAfter(user, 100)),
    [0, 0, 0],
  );
  assert.deepEqual(
    [0, 1, 2, 1, 0].map((user) => mergesAfter(user, 60_000)),
    [1, 2, 3, 3, 4],
  );
});
