/** The permissions that the records of recipes inherit from the keys in their names. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Authorizer } from '../../src/auth/authorizer.js';
import { type AccessRequest, type AuthState, NO_AUTH, putOf, rangeOf } from '../../src/index.js';

const VALUE = new Uint8Array(1);

const STATE: AuthState = {
  ...NO_AUTH,
  isEnabled: true,
  users: new Map([['anna', { name: 'anna', passwordHash: '', passwordRevision: 1, roles: ['own'] }]]),
  roles: new Map([
    [
      'own',
      {
        name: 'own',
        permissions: [
          { type: 'readwrite', key: 'a,b', rangeEnd: undefined },
          { type: 'readwrite', key: 'app/', rangeEnd: 'app0' },
          { type: 'read', key: 'news/', rangeEnd: 'news0' },
        ],
      },
    ],
  ]),
};

/**
 * Returns a function that judges anna's requests. Every lease has the keys in `leased`, and `visits` counts those that
 * were looked at.
 */
function judgeAt(
  clusterVersion: number,
  leased: readonly string[] = [],
  visits = { count: 0 },
): (demand: AccessRequest) => boolean {
  const leases = {
    *keysOf(): Generator<string> {
      for (const key of leased) {
        visits.count += 1;
        yield key;
      }
    },
    span: () => (leased[0] === undefined ? undefined : { key: leased[0], rangeEnd: `${leased.at(-1)}\0` }),
    ids: () => [7n],
  };
  const judge = new Authorizer(STATE, leases, () => clusterVersion);
  return (demand) => judge.refusalOf({ user: 'anna', revision: STATE.revision }, demand) === undefined;
}

test('internal keys inherit the permissions of the user keys they refer to (cluster version 4 and later)', () => {
  const rows: readonly (readonly [key: string, permitted: string])[] = [
    ['quorate/limits/app/calls/0', 'read write'],
    ['quorate/schedules/news/digest/last', 'read'],
    ['quorate/limits/pay/calls/0', ''],
    ['quorate/limits/quorate/limits/app/0', ''],
    ['quorate/other/app/x', ''],
    ['quorate/once/app/x#r', 'read write'],
    ['quorate/once/a%2cb#r', 'read write'],
    ['quorate/once/a,b#r', ''],
    ['quorate/once/app/x,news/y#r', 'read'],
    ['quorate/once/app/x,pay/y#r', ''],
    ['quorate/once/app/|app0#r', 'read write'],
    ['quorate/once/app/|\0#r', ''],
    ['quorate/once/#r', ''],
    ['quorate/once/app/request/0de6543cdc60244a', ''],
    ['quorate/once/app/request#7/0de6543cdc60244a', ''],
  ];
  for (const version of [3, 4]) {
    const may = judgeAt(version);
    for (const [key, permitted] of rows) {
      const found = `${may(rangeOf(key, undefined)) ? 'read' : ''} ${may(putOf(key, VALUE)) ? 'write' : ''}`.trim();
      assert.equal(found, version === 4 ? permitted : '', `${key} at version ${version}`);
    }
  }
});

test("from cluster version 5, permission on a queue's name grants access to the queue's internal keys", () => {
  const found = [4, 5].flatMap((version) =>
    ['app', 'pay'].map((name) => judgeAt(version)(putOf(`quorate/queues/${name}/jobs/`, VALUE))),
  );
  assert.deepEqual(found, [false, false, true, false]);
});

test("a rate limit check requires read and write permission on all of the rate limit's keys", () => {
  const update = { computation: undefined, ttlMs: 1, slots: 5 };
  const prefixes = [
    'quorate/limits/app/calls/',
    'quorate/limits/pay/',
    'quorate/limits/news/calls/',
    'quorate/limits/a,b',
    'a,b',
  ];
  assert.deepEqual(
    prefixes.map((prefix) => judgeAt(5)(putOf(prefix, VALUE, { lease: 9n, update }))),
    [true, false, false, false, false],
  );
});

test("an idempotency key cannot share a lease with another user's regular keys", () => {
  const markers = ['quorate/once/app/x#r', 'quorate/once/pay/y#r'];
  const put = putOf('quorate/once/app/z#r', VALUE, { lease: 7n });
  const visits = { count: 0 };
  assert.equal(judgeAt(4, markers, visits)(put), true);
  assert.equal(visits.count, 0);
  assert.equal(judgeAt(4, ['pay/lock/7', ...markers])(put), false);
  assert.equal(judgeAt(4, markers)(putOf('app/z', VALUE, { lease: 7n })), false);
});

test('a key can be attached to a lease whose previous keys were all deleted', () => {
  for (const key of ['app/old', 'quorate/once/app/old#r']) {
    const leases = { keysOf: () => [], span: () => ({ key, rangeEnd: `${key}\0` }), ids: () => [7n] };
    const put = putOf('app/new', VALUE, { lease: 7n });
    assert.equal(
      new Authorizer(STATE, leases, () => 4).refusalOf({ user: 'anna', revision: STATE.revision }, put),
      undefined,
    );
  }
});

test('lease permissions are still checked in a transaction that also writes an idempotency key', () => {
  const success = ['quorate/once/app/a#r', 'app/a'].map((key) => putOf(key, VALUE, { lease: 7n }));
  const may = judgeAt(4, ['quorate/once/pay/a#r']);
  assert.equal(may({ kind: 'txn', compares: [], success: success.slice(0, 1), failure: [] }), true);
  assert.equal(may({ kind: 'txn', compares: [], success, failure: [] }), false);
});
