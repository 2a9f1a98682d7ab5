/**
 * Tests that the history remembers which user made each change. This information must survive a snapshot, and must take
 * no space if there are no users.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { load, platform, serialise } from '@quorate/testkit/common/store';
import { Authorizer } from '../../src/auth/authorizer.js';
import { Authors } from '../../src/auth/authors.js';
import { StoreCodecError } from '../../src/bytes/bytes.js';
import { type AuthChange, type Author, putOf, StateMachine, SYSTEM } from '../../src/index.js';
import { type AuthState, FIRST_AUTH_REVISION } from '../../src/model/auth-types.js';

const VALUE = Uint8Array.of(1);

function change(store: StateMachine, ...changes: readonly AuthChange[]): void {
  for (const one of changes) store.apply({ operation: { kind: 'auth', ...one }, limits: undefined, author: SYSTEM });
}

/** A store with authentication, where root and anna may do everything. */
function guarded(): StateMachine {
  const store = new StateMachine(platform);
  for (const user of ['root', 'anna']) {
    change(store, { change: 'add-user', user, passwordHash: 'x' }, { change: 'grant-role', user, role: 'root' });
  }
  change(store, { change: 'enable', tokenKey: VALUE });
  return store;
}

function by(store: StateMachine, user: string): Author {
  return { user, revision: store.auth.revision };
}

function usersOf(store: StateMachine, key: string): readonly (readonly [number, number, string | undefined])[] {
  return store.changesOf(key, 10).map(({ revision, version, user }) => [revision, version, user]);
}

test("a key's history lists its changes with their authors, newest first", () => {
  const store = guarded();
  const put = { operation: putOf('a', VALUE), limits: undefined };
  store.apply({ ...put, author: by(store, 'anna') });
  store.apply({ ...put, author: SYSTEM });
  store.apply({
    operation: { kind: 'delete', key: 'a', rangeEnd: undefined, returnPrevious: false },
    limits: undefined,
    author: by(store, 'root'),
  });
  change(store, { change: 'disable' });
  store.apply(put);
  change(store, { change: 'enable', tokenKey: VALUE });
  store.apply({ ...put, author: by(store, 'anna') });
  const expected = [
    [6, 2, 'anna'],
    [5, 1, undefined],
    [4, 0, 'root'],
    [3, 2, undefined],
    [2, 1, 'anna'],
  ];
  assert.deepEqual(usersOf(store, 'a'), expected);
  assert.deepEqual(usersOf(load(serialise(store.freeze())), 'a'), expected);
  assert.deepEqual(store.changesOf('a', 2).length, 2);
  assert.deepEqual(usersOf(store, 'b'), []);
  store.apply({ operation: { kind: 'compact', revision: 6 }, limits: undefined, author: SYSTEM });
  assert.deepEqual(usersOf(store, 'a'), expected.slice(0, 1));
});

test('snapshots record no authors while authentication is disabled', () => {
  const store = guarded();
  const before = serialise(store.freeze()).length;
  change(store, { change: 'disable' });
  const disabled = serialise(store.freeze()).length;
  store.apply({ operation: putOf('a', new Uint8Array(0)), limits: undefined });
  // With authentication disabled, the store does not record who made the put. The snapshot therefore grows by only the
  // 7 bytes of the put itself.
  assert.deepEqual([disabled - before, serialise(store.freeze()).length - disabled], [0, 7]);
});

function userAt(revision: number): string | undefined {
  return revision % 7 === 0 ? undefined : `user ${revision % 1000}`;
}

test('the author log evicts its oldest entries when full', () => {
  const authors = new Authors(platform);
  const last = 1_200_000;
  for (let revision = 2; revision <= last; revision += 1) {
    const user = userAt(revision);
    authors.record(revision, user === undefined ? SYSTEM : { user, revision: 1 });
  }
  const blocks = authors.blocks();
  const [oldest] = blocks;
  assert.ok(oldest !== undefined && blocks.length === 512);
  const copy = Authors.load(
    platform,
    blocks.map(({ bytes }) => bytes),
    last,
  );
  const revisions: number[] = [];
  for (let revision: number = oldest.revision; revision <= last; revision += 997) revisions.push(revision);
  for (const one of [authors, copy]) {
    assert.deepEqual(one.usersOf([oldest.revision - 1]), [undefined]);
    assert.deepEqual(one.usersOf(revisions), revisions.map(userAt));
    one.record(last + 1, { user: 'new', revision: 1 });
    assert.deepEqual(one.usersOf([last + 5]), ['new']);
  }
  assert.deepEqual(copy.blocks(), authors.blocks());
});

test('the log of who made each change can be reloaded when it starts with a system change', () => {
  const authors = new Authors(platform);
  // The store records who made each change, in blocks. This user name is long enough to fill a block. The test
  // alternates between this user and no user, so every block after the first begins with a "no user" record.
  const anna = { user: 'a'.repeat(4096), revision: 1 };
  const last = 1200;
  for (let revision = 2; revision <= last; revision += 1) authors.record(revision, revision % 2 === 0 ? anna : SYSTEM);
  const blocks = authors.blocks();
  const [oldest] = blocks;
  assert.ok(oldest !== undefined && blocks.length === 512);
  assert.deepEqual(authors.usersOf([oldest.revision, oldest.revision + 1]), [undefined, anna.user]);
  const bytes = blocks.map((block) => block.bytes);
  assert.deepEqual(Authors.load(platform, bytes, last).blocks(), blocks);
});

test('malformed author blocks are rejected', () => {
  const wrong: readonly (readonly number[])[] = [[], [2], [2, 1, 0], [2, 0, 0], [2, 0, 1, 97, 1, 0], [9, 0, 1, 97]];
  for (const block of wrong) {
    assert.throws(() => Authors.load(platform, [Uint8Array.from(block)], 7), StoreCodecError, block.join());
  }
  assert.deepEqual(Authors.load(platform, [Uint8Array.of(2, 0, 1, 97)], 7).usersOf([3]), ['a']);
});

test('a lease permission check skips the key scan if one permitted range covers all attached keys', () => {
  const state: AuthState = {
    isEnabled: true,
    revision: FIRST_AUTH_REVISION,
    tokenKey: VALUE,
    users: new Map([['anna', { name: 'anna', passwordHash: '', passwordRevision: 1, roles: ['jobs'] }]]),
    roles: new Map([['jobs', { name: 'jobs', permissions: [{ type: 'readwrite', key: 'jobs/', rangeEnd: 'jobs0' }] }]]),
  };
  let visits = 0;
  let last = 'jobs/9';
  const judge = new Authorizer(
    state,
    {
      *keysOf() {
        for (const key of ['jobs/1', last]) {
          visits += 1;
          yield key;
        }
      },
      span: () => ({ key: 'jobs/1', rangeEnd: `${last}\0` }),
      ids: () => [7n],
    },
    () => 4,
  );
  const anna = { user: 'anna', revision: FIRST_AUTH_REVISION };
  const renew = { kind: 'lease-renew', lease: 7n, timeMs: 0 } as const;
  for (const demand of [renew, putOf('jobs/2', VALUE, { lease: 7n }), { kind: 'list-leases' } as const]) {
    assert.equal(judge.refusalOf(anna, demand), undefined);
  }
  assert.equal(visits, 0);
  last = 'keys/1';
  assert.equal(judge.refusalOf(anna, renew), 'permission-denied');
  assert.equal(visits, 2);
});
