/**
 * Tests the store's permission checks. The checks must apply inside nested transactions, agree on all members, and
 * survive serialization.
 */
import assert from 'node:assert/strict';
import { describe, it, test } from 'node:test';
import { load, platform, serialise } from '@quorate/testkit/common/store';
import * as fc from 'fast-check';
import {
  type AuthChange,
  type Author,
  type Command,
  decodeCommand,
  encodeCommand,
  type KeyRange,
  NO_AUTH,
  type Operation,
  type Permission,
  putOf,
  rangeOf,
  StateMachine,
  SYSTEM,
  stampTime,
  withAuthor,
} from '../../src/index.js';
import { anyCommand, atTime } from '../arbitraries.js';

const KEYS = ['a', 'b', 'c', 'd'] as const;
const ENDS = [undefined, 'b', 'c', 'd', 'e', '\0'] as const;
const HASH = 'hash';
const TOKEN_KEY = Uint8Array.of(1, 2, 3);

const anyKey = fc.constantFrom(...KEYS);
/** Generates key ranges that are not empty. */
const anyRange = fc
  .record({ key: anyKey, rangeEnd: fc.constantFrom(...ENDS) }, { noNullPrototype: true })
  .filter(({ key, rangeEnd }) => rangeEnd === undefined || rangeEnd === '\0' || key < rangeEnd);
const anyPermission: fc.Arbitrary<Permission> = fc
  .tuple(anyRange, fc.constantFrom('read' as const, 'write' as const, 'readwrite' as const))
  .map(([range, type]) => ({ ...range, type }));

const { operation: anyOperation } = fc.letrec<{ operation: Operation }>((tie) => ({
  operation: fc.oneof(
    { maxDepth: 3, withCrossShrink: true },
    fc
      .tuple(anyKey, fc.boolean(), fc.constantFrom(0n, 7n, 8n))
      .map(([key, returnPrevious, lease]) => putOf(key, Uint8Array.of(1), { returnPrevious, lease })),
    anyKey.map((key) => putOf(key, Uint8Array.of(1), { update: { computation: 'append', ttlMs: 0 } })),
    fc
      .tuple(anyRange, fc.boolean())
      .map(([range, returnPrevious]) => ({ kind: 'delete' as const, ...range, returnPrevious })),
    anyRange.map(({ key, rangeEnd }) => rangeOf(key, rangeEnd)),
    fc
      .tuple(
        fc.array(anyRange, { maxLength: 1 }),
        fc.array(tie('operation'), { maxLength: 2 }),
        fc.array(tie('operation'), { maxLength: 2 }),
      )
      .map(([ranges, success, failure]) => ({
        kind: 'txn' as const,
        compares: ranges.map((range) => ({
          ...range,
          result: 'equal' as const,
          target: 'version' as const,
          operand: 0,
        })),
        success,
        failure,
      })),
  ),
}));

function change(store: StateMachine, ...changes: readonly AuthChange[]): void {
  for (const one of changes) {
    const { response } = store.apply({ operation: { kind: 'auth', ...one }, limits: undefined, author: SYSTEM });
    assert.equal(response.kind, 'auth', JSON.stringify([one, response]));
  }
}

function refusalOf(store: StateMachine, one: AuthChange): string | undefined {
  const { response } = store.apply({ operation: { kind: 'auth', ...one }, limits: undefined, author: SYSTEM });
  return response.kind === 'error' ? response.code : undefined;
}

/**
 * Returns a store with authentication enabled, in which `anna` has the given permissions. The key `a` is attached to
 * lease 7.
 */
function guarded(permissions: readonly Permission[]): StateMachine {
  const store = new StateMachine(platform);
  const leased = putOf('a', Uint8Array.of(1), { lease: 7n });
  store.apply({ operation: { kind: 'lease-grant', lease: 7n, ttlSeconds: 60, timeMs: 0 }, limits: undefined });
  store.apply({ operation: leased, limits: undefined });
  change(
    store,
    { change: 'add-user', user: 'root', passwordHash: HASH },
    { change: 'grant-role', user: 'root', role: 'root' },
    { change: 'add-user', user: 'anna', passwordHash: HASH },
    { change: 'add-role', role: 'one' },
    { change: 'add-role', role: 'two' },
    { change: 'grant-role', user: 'anna', role: 'one' },
    { change: 'grant-role', user: 'anna', role: 'two' },
  );
  for (const [at, permission] of permissions.entries()) {
    change(store, { change: 'grant-permission', role: at % 2 === 0 ? 'one' : 'two', ...permission });
  }
  change(store, { change: 'enable', tokenKey: TOKEN_KEY });
  return store;
}

/**
 * Sample keys at which permissions are checked. The samples include every range boundary in this file, so checking
 * other keys would add nothing.
 */
const POINTS = KEYS.flatMap((key) => [key, `${key}\0`]).concat('e', 'z');

function contains({ key, rangeEnd }: KeyRange, point: string): boolean {
  return rangeEnd === undefined ? point === key : point >= key && (rangeEnd === '\0' || point < rangeEnd);
}

const keyOnly = (key: string): KeyRange => ({ key, rangeEnd: undefined });

/** A naive permission check that applies the rule in docs/operating/users.md to each sample key. */
function mayNaively(store: StateMachine, permissions: readonly Permission[], operation: Operation): boolean {
  const may = (type: Permission['type'], range: KeyRange): boolean =>
    POINTS.filter((point) => contains(range, point)).every((point) =>
      permissions.some((one) => (one.type === type || one.type === 'readwrite') && contains(one, point)),
    );
  if (operation.kind === 'put') {
    const { key, lease, returnPrevious, update } = operation;
    const written = [key, ...store.leaseKeys(lease)];
    const isRead = returnPrevious || update !== undefined;
    return written.every((one) => may('write', keyOnly(one))) && (!isRead || may('read', keyOnly(key)));
  }
  if (operation.kind === 'delete') {
    return may('write', operation) && (!operation.returnPrevious || may('read', operation));
  }
  if (operation.kind === 'range') return may('read', operation);
  return (
    operation.compares.every((compare) => may('read', compare)) &&
    [...operation.success, ...operation.failure].every((nested) => mayNaively(store, permissions, nested))
  );
}

/**
 * Generates a list of permissions. Each range occurs only once, because a second grant on a range would replace the
 * first.
 */
const anyPermissions = fc.uniqueArray(anyPermission, {
  maxLength: 5,
  selector: ({ key, rangeEnd }) => `${key} ${rangeEnd}`,
});

function asAnna(store: StateMachine): Author {
  return { user: 'anna', revision: store.auth.revision };
}

test('authorization rules apply to operations at every nesting depth', () => {
  fc.assert(
    fc.property(anyPermissions, anyOperation, (permissions, operation) => {
      const store = guarded(permissions);
      const expected = mayNaively(store, permissions, operation) ? undefined : 'permission-denied';
      assert.equal(store.refusalOf(asAnna(store), operation), expected);
      if (operation.kind === 'range') return;
      const { response } = store.apply({ operation, limits: undefined, author: asAnna(store) });
      assert.equal(response.kind === 'error' && response.code === 'permission-denied', expected !== undefined);
    }),
    { numRuns: 1_000 },
  );
});

test('a command with an author can be encoded, timestamped and decoded', () => {
  const anyAuthor = fc.oneof(
    fc.record({ user: fc.constantFrom('', 'anna'), revision: fc.nat(300) }, { noNullPrototype: true }),
    fc.constant(SYSTEM),
  );
  fc.assert(
    fc.property(anyCommand, anyAuthor, (plain, author) => {
      const command: Command = { ...plain, author };
      const bytes = encodeCommand(platform, command);
      assert.deepEqual(decodeCommand(platform, bytes), command);
      if (author !== SYSTEM) assert.deepEqual(withAuthor(platform, encodeCommand(platform, plain), author), bytes);
      const expected = atTime(command, 77);
      assert.equal(stampTime(bytes, 77), expected !== undefined);
      assert.deepEqual(decodeCommand(platform, bytes), expected ?? command);
    }),
  );
});

describe('access control', () => {
  const rooted: readonly AuthChange[] = [
    { change: 'add-user', user: 'root', passwordHash: HASH },
    { change: 'grant-role', user: 'root', role: 'root' },
  ];

  it('user and role operations return the same error codes and auth revisions as in etcd', () => {
    const store = new StateMachine(platform);
    const enable: AuthChange = { change: 'enable', tokenKey: TOKEN_KEY };
    assert.equal(refusalOf(store, enable), 'root-user-missing');
    change(store, rooted[0] as AuthChange);
    assert.equal(refusalOf(store, enable), 'root-role-missing');
    change(store, rooted[1] as AuthChange);
    assert.equal(store.auth.revision, 3);
    change(store, rooted[1] as AuthChange, enable, enable);
    assert.equal(store.auth.revision, 3);
    const refused: readonly (readonly [AuthChange, string])[] = [
      [{ change: 'add-user', user: '', passwordHash: HASH }, 'user-empty'],
      [{ change: 'add-user', user: 'root', passwordHash: HASH }, 'user-exists'],
      [{ change: 'delete-user', user: 'root' }, 'auth-invalid'],
      [{ change: 'delete-user', user: 'nobody' }, 'user-not-found'],
      [{ change: 'change-password', user: 'nobody', passwordHash: HASH }, 'user-not-found'],
      [{ change: 'revoke-role', user: 'root', role: 'root' }, 'auth-invalid'],
      [{ change: 'revoke-role', user: 'root', role: 'other' }, 'role-not-granted'],
      [{ change: 'grant-role', user: 'root', role: 'other' }, 'role-not-found'],
      [{ change: 'grant-role', user: 'nobody', role: 'other' }, 'user-not-found'],
      [{ change: 'add-role', role: '' }, 'role-empty'],
      [{ change: 'delete-role', role: 'root' }, 'auth-invalid'],
      [{ change: 'delete-role', role: 'other' }, 'role-not-found'],
      [{ change: 'grant-permission', role: 'other', type: 'read', key: '', rangeEnd: undefined }, 'auth-invalid'],
      [{ change: 'grant-permission', role: 'other', type: 'read', key: 'b', rangeEnd: 'a' }, 'auth-invalid'],
      [{ change: 'grant-permission', role: 'other', type: 'read', key: 'a', rangeEnd: 'b' }, 'role-not-found'],
      [{ change: 'revoke-permission', role: 'other', key: 'a', rangeEnd: 'b' }, 'role-not-found'],
    ];
    for (const [one, code] of refused) assert.equal(refusalOf(store, one), code, JSON.stringify(one));
    change(store, { change: 'add-role', role: 'other' }, { change: 'grant-role', user: 'root', role: 'other' });
    assert.equal(refusalOf(store, { change: 'add-role', role: 'other' }), 'role-exists');
    const revoke: AuthChange = { change: 'revoke-permission', role: 'other', key: 'a', rangeEnd: 'b' };
    assert.equal(refusalOf(store, revoke), 'permission-not-granted');
    change(store, { change: 'delete-role', role: 'other' }, { change: 'disable' });
    assert.deepEqual(store.auth.users.get('root')?.roles, ['root']);
    assert.equal(store.auth.revision, 7);
  });

  it('permissions are checked at the time a command is applied', () => {
    const store = guarded([{ type: 'write', key: 'a', rangeEnd: undefined }]);
    const put: Command = { operation: putOf('a', Uint8Array.of(2)), limits: undefined };
    const codeOf = (author: Author | undefined): string | undefined => {
      const { response } = store.apply({ ...put, author });
      return response.kind === 'error' ? response.code : undefined;
    };
    const before = asAnna(store);
    assert.equal(codeOf(before), undefined);
    assert.equal(codeOf(undefined), 'user-empty');
    assert.equal(codeOf({ user: '', revision: store.auth.revision }), 'user-empty');
    assert.equal(store.applyPlainPut(encodeCommand(platform, put), 0, encodeCommand(platform, put).length), undefined);
    change(store, { change: 'revoke-permission', role: 'one', key: 'a', rangeEnd: undefined });
    assert.equal(codeOf(before), 'auth-old');
    assert.equal(codeOf(asAnna(store)), 'permission-denied');
    assert.equal(codeOf({ user: 'root', revision: store.auth.revision }), undefined);
    assert.equal(codeOf(SYSTEM), undefined);
  });

  it('users and roles are included in snapshots starting with cluster version 3', () => {
    const store = new StateMachine(platform);
    store.raiseClusterVersion(2);
    assert.equal(serialise(store.freeze())[4], 3);
    store.raiseClusterVersion(3);
    assert.equal(serialise(store.freeze())[4], 4);
    assert.deepEqual(load(serialise(store.freeze())).auth, NO_AUTH);
    const full = guarded([
      { type: 'read', key: 'a', rangeEnd: '\0' },
      { type: 'write', key: 'a', rangeEnd: undefined },
    ]);
    assert.equal(serialise(full.freeze())[4], 4);
    const copy = load(serialise(full.freeze()));
    assert.deepEqual(copy.auth, full.auth);
    assert.equal(copy.refusalOf(asAnna(copy), putOf('b', Uint8Array.of(1))), 'permission-denied');
    assert.equal(copy.stateHash(), full.stateHash());
  });
});

test('the fast path for puts enforces the same permissions as apply()', () => {
  const anyUser = fc.constantFrom('anna', 'anne', 'ann', 'root', '', undefined);
  const damage = fc.option(fc.tuple(fc.nat(16), fc.constantFrom(0, 1, 2, 3, 4, 0x80)), { freq: 2 });
  const puts = fc.array(fc.tuple(anyKey, anyUser, fc.constantFrom(0, 0, 1), damage), { maxLength: 12 });
  let taken = 0;
  fc.assert(
    fc.property(fc.array(anyPermission, { maxLength: 3 }), puts, (permissions, all) => {
      const [short, ordinary] = [guarded(permissions), guarded(permissions)];
      short.collectEvents = false;
      for (const [key, user, age, damaged] of all) {
        const author = user === undefined ? undefined : { user, revision: short.auth.revision - age };
        const bytes = encodeCommand(platform, { operation: putOf(key, Uint8Array.of(1)), limits: undefined, author });
        if (damaged !== null) bytes[damaged[0]] = damaged[1];
        const isTaken = short.applyPlainPut(bytes, 0, bytes.length) !== undefined;
        if (!isTaken && damaged !== null) continue;
        assert.equal(ordinary.apply(decodeCommand(platform, bytes)).response.kind, isTaken ? 'put' : 'error');
        assert.deepEqual(short.changesOf(key, 1), ordinary.changesOf(key, 1));
        if (isTaken) taken += 1;
      }
      assert.equal(short.stateHash(), ordinary.stateHash());
    }),
    { numRuns: 400, seed: 19 },
  );
  assert.ok(taken > 50, `${taken}`);
});
