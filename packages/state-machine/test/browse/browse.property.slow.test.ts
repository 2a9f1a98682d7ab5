/**
 * Compares folders, search and changes with a naive model, for random stores, permissions and bounds, while the store
 * goes on changing.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { bytes, del, platform, put, sweepAll, text, txn } from '@quorate/testkit/common/store';
import * as fc from 'fast-check';
import { changesOfKey, changesUnderPrefix, compareRevisions } from '../../src/browse/changes.js';
import { listChildren, measureFolders } from '../../src/browse/folders.js';
import { search } from '../../src/browse/search.js';
import type { BrowseView, IncrementalTask } from '../../src/browse/view.js';
import { type AuthChange, type Command, rangeOf, StateMachine, SYSTEM } from '../../src/index.js';
import { prefixInterval } from '../../src/keyspace/key-ranges.js';

const word = (minLength: number, maxLength: number): fc.Arbitrary<string> =>
  fc.string({ unit: fc.constantFrom('a', 'a', 'B', '/', '/', ':', '\0', '\xff'), minLength, maxLength });
const key = fc.oneof(
  { weight: 9, arbitrary: word(1, 5) },
  { weight: 1, arbitrary: word(1, 3).map((name) => `quorate/queues/${name}`) },
);
const write = fc.oneof(
  { weight: 8, arbitrary: fc.tuple(key, word(0, 4)).map(([name, value]) => put(name, value)) },
  { weight: 2, arbitrary: key.map((name) => del(name)) },
  { weight: 1, arbitrary: word(1, 2).map((name) => del(name, `${name}\xff`)) },
  {
    weight: 2,
    arbitrary: fc.uniqueArray(key, { maxLength: 40, size: 'max' }).map((names) =>
      txn(
        [],
        names.map((name) => put(name, 'aB')),
      ),
    ),
  },
);
const scenario = fc.record({
  writes: fc.array(write, { minLength: 1, maxLength: 60, size: 'max' }),
  grants: fc.option(fc.array(fc.tuple(word(1, 2), fc.option(word(1, 2), { nil: undefined })), { maxLength: 5 }), {
    freq: 3,
  }),
  prefix: fc.oneof(fc.constant(''), word(0, 2)),
  separators: fc.subarray(['/', ':', 'a/', '/:/']),
  sought: fc.constantFrom('A', 'b', 'a/', '/', 'Ab', '\0'),
  revisions: fc.tuple(fc.nat(), fc.nat(), fc.nat(), fc.boolean()),
  limit: fc.integer({ min: 1, max: 12 }),
  workMax: fc.constantFrom(1, 60, 100_000),
});
type Scenario = typeof scenario extends fc.Arbitrary<infer Value> ? Value : never;

function run(store: StateMachine, operation: Command['operation']): void {
  store.apply({ operation, limits: undefined, author: SYSTEM });
}

function finish<Result>(work: IncrementalTask<Result>): Result {
  for (;;) {
    const step = work.next();
    if (step.done === true) return step.value;
  }
}

/** A store, and its visible keys at every revision as the judge of range reads sees them. */
class World {
  readonly store = new StateMachine(platform, { slabBytes: 4096, markedKeysMin: 4 });
  readonly states: Map<string, { value: string; modRevision: number }>[] = [new Map(), new Map()];
  readonly #isRestricted: boolean;

  constructor({ writes, grants }: Scenario) {
    this.#isRestricted = grants !== null;
    this.store.raiseClusterVersion(5);
    const changes: AuthChange[] = [
      { change: 'add-user', user: 'root', passwordHash: '' },
      { change: 'grant-role', user: 'root', role: 'root' },
      { change: 'add-user', user: 'anna', passwordHash: '' },
      { change: 'add-role', role: 'own' },
      { change: 'grant-role', user: 'anna', role: 'own' },
      { change: 'grant-permission', role: 'own', type: 'write', key: '\0', rangeEnd: '\0' },
      ...(grants ?? []).map(
        ([from, rangeEnd]) => ({ change: 'grant-permission', role: 'own', type: 'read', key: from, rangeEnd }) as const,
      ),
      { change: 'enable', tokenKey: bytes('k'.repeat(32)) },
    ];
    for (const change of changes) run(this.store, { kind: 'auth', ...change });
    assert.ok(this.store.auth.isEnabled);
    for (const operation of writes) {
      run(this.store, operation);
      const all = this.store.range(rangeOf('\0', '\0'));
      assert.equal(all.kind, 'range');
      const shown = all.keyValues.filter((found) => this.mayRead(found.key));
      this.states[this.store.revision] = new Map(
        shown.map((found) => [found.key, { value: text(found.value), modRevision: found.modRevision }]),
      );
    }
  }

  get #author(): { user: string; revision: number } {
    return { user: this.#isRestricted ? 'anna' : 'root', revision: this.store.auth.revision };
  }

  mayRead(name: string): boolean {
    return this.store.refusalOf(this.#author, rangeOf(name, undefined)) === undefined;
  }

  at(revision: number, prefix: string): [string, { value: string; modRevision: number }][] {
    return [...(this.states[revision] ?? [])].filter(([name]) => name.startsWith(prefix));
  }

  /** Returns a view of a store whose keys are then all deleted, compacted and swept. */
  overtakenView(): BrowseView {
    const view = this.store.browse().restrictTo(this.#author);
    run(this.store, del('\0', '\0'));
    run(this.store, put('a', 'later'));
    run(this.store, { kind: 'compact', revision: this.store.revision });
    sweepAll(this.store);
    return view;
  }
}

/** Checks a property with a view, and two revisions that the view can read. */
function check(
  property: (given: Scenario & { world: World; view: BrowseView; revision: number; other: number }) => void,
): void {
  fc.assert(
    fc.property(scenario, (given) => {
      const world = new World(given);
      const { store } = world;
      const [compacted, first, second, isLatest] = given.revisions;
      if (compacted % 2 === 1) run(store, { kind: 'compact', revision: 1 + (compacted % store.revision) });
      if (compacted % 4 === 1) sweepAll(store);
      const oldest = Math.max(1, store.compactRevision);
      const pick = (number: number): number => oldest + (number % (store.revision - oldest + 1));
      const [revision, other] = [isLatest ? store.revision : pick(first), pick(second)];
      const view = world.overtakenView();
      view.isPastDeadline = second % 5 === 0;
      property({ ...given, world, view, revision, other });
      view.release();
      sweepAll(store);
      store.checkInvariants();
      assert.equal(store.viewCount + store.pinnedBytes, 0);
    }),
    { numRuns: 60, seed: 35 },
  );
}

function pagesOf<Page extends { readonly next: string | undefined }>(
  world: World,
  view: BrowseView,
  call: (from: string) => IncrementalTask<Page>,
): Page[] {
  const pages: Page[] = [];
  for (let from: string | undefined = ''; from !== undefined; from = pages.at(-1)?.next) {
    assert.ok(from === '' || world.mayRead(from), 'a cursor names no hidden key');
    assert.ok(pages.length < 5000, 'the cursor advances');
    view.work = 0;
    pages.push(finish(call(from)));
  }
  return pages;
}

test('folder listings and sizes are consistent with the keys that the user can read', () => {
  check(({ world, view, prefix, separators, revision, limit, workMax }) => {
    const expected = new Map<string, { isFolder: boolean; keys: number; bytes: number }>();
    for (const [name, { value }] of world.at(revision, prefix)) {
      const starts = Array.from(name, (_, index) => name.slice(0, index + 1));
      const folder = starts.find((start) => separators.some((end) => start.slice(prefix.length).endsWith(end)));
      const before = expected.get(folder ?? name) ?? { keys: 0, bytes: 0 };
      expected.set(folder ?? name, {
        isFolder: folder !== undefined,
        keys: before.keys + 1,
        bytes: before.bytes + name.length + value.length,
      });
    }
    const pages = pagesOf(world, view, (from) =>
      listChildren(view, { prefix, separators, revision, from, limit, workMax }),
    );
    assert.ok(pages.every(({ children }) => children.length <= limit));
    assert.deepEqual(
      pages.flatMap(({ children }) =>
        children.map((child) => ('key' in child ? [child.key] : [child.prefix, child.keys])),
      ),
      [...expected].map(([name, { isFolder, keys }]) =>
        isFolder ? [name, revision === view.revision ? keys : undefined] : [name],
      ),
    );
    const folders = [...expected].filter(([, { isFolder }]) => isFolder);
    const prefixes = folders.map(([name]) => name);
    const parts = pagesOf(world, view, (from) => measureFolders(view, { prefixes, revision, from, workMax }));
    const sum = (index: number, field: 'keys' | 'bytes'): number =>
      parts.reduce((total, { sizes }) => total + (sizes[index]?.[field] ?? 0), 0);
    assert.deepEqual(
      prefixes.map((_, index) => [sum(index, 'keys'), sum(index, 'bytes')]),
      folders.map(([, size]) => [size.keys, size.bytes]),
    );
  });
});

test('a search finds the readable keys whose name or value contains the text', () => {
  check(({ world, view, prefix, sought, revision, limit, workMax }) => {
    const query = { prefix, text: sought, inKeys: true, inValues: true, revision, limit, workMax };
    const pages = pagesOf(world, view, (from) => search(view, { ...query, from }));
    const find = (within: string, from: number): number => within.toLowerCase().indexOf(sought.toLowerCase(), from);
    const all = world.at(revision, prefix);
    assert.deepEqual(
      pages.flatMap(({ hits }) =>
        hits.map(({ keyValue, inKey, inValue }) => [keyValue.key, inKey?.start ?? -1, inValue?.start ?? -1]),
      ),
      all
        .map(([name, { value }]) => [name, find(name, prefix.length + 1 - sought.length), find(value, 0)])
        .filter(([, a, b]) => a !== -1 || b !== -1),
    );
    assert.equal(
      pages.reduce((sum, { searched }) => sum + searched, 0),
      all.length,
    );
  });
});

test('a diff of two revisions lists the readable keys whose values differ', () => {
  check(({ world, view, prefix, revision: left, other: right, limit, workMax }) => {
    const query = { intervals: [prefixInterval(prefix)], left, right, limit, workMax };
    const pages = pagesOf(world, view, (from) => compareRevisions(view, { ...query, from }));
    const names = new Set([...world.at(left, prefix), ...world.at(right, prefix)].map(([name]) => name));
    assert.deepEqual(
      pages.flatMap(({ differences }) =>
        differences.map((one) => [one.key, one.left && text(one.left.value), one.right && text(one.right.value)]),
      ),
      [...names]
        .toSorted()
        .map((name) => [name, world.states[left]?.get(name)?.value, world.states[right]?.get(name)?.value])
        .filter(([, a, b]) => a !== b),
    );
  });
});

test('the history of a prefix or key lists changes to readable keys only, newest first', () => {
  check(({ world, view, prefix, limit, workMax }) => {
    const expected: [number, string[]][] = [];
    for (let revision = view.revision; revision > Math.max(1, view.compactRevision); revision--) {
      const written = world.at(revision, prefix).filter(([, { modRevision }]) => modRevision === revision);
      const deleted = world.at(revision - 1, prefix).filter(([name]) => world.states[revision]?.has(name) === false);
      if (written.length + deleted.length > 0) {
        expected.push([revision, [...written, ...deleted].map(([name]) => name)]);
      }
    }
    const found = [];
    for (let through: number | undefined = view.revision; through !== undefined; ) {
      const page: ReturnType<typeof changesUnderPrefix> = changesUnderPrefix(view, prefix, {
        through,
        after: 0,
        limit,
        workMax,
      });
      const { revisions, next } = finish(page);
      found.push(...revisions);
      through = next;
    }
    assert.deepEqual(
      found.map(({ revision, count }) => [revision, count]),
      expected.map(([revision, names]) => [revision, names.length]),
    );
    assert.ok(found.every(({ keys }, index) => keys.every((one) => expected[index]?.[1].includes(one.key))));
    for (const name of ['a', 'B', '/', 'a/'].filter((one) => one.startsWith(prefix))) {
      const { revisions } = finish(changesOfKey(view, name, { through: view.revision, after: 0, limit: 100, workMax }));
      assert.ok(world.mayRead(name) || revisions.length === 0);
      assert.deepEqual(
        revisions.map(({ revision }) => revision).filter((revision) => revision > view.compactRevision),
        expected.filter(([, names]) => names.includes(name)).map(([revision]) => revision),
      );
    }
  });
});

test('a case-insensitive search finds a match anywhere in a long value', () => {
  const store = new StateMachine(platform);
  const sought = Buffer.from('GRÜN (€)').toString('latin1');
  const offsets = [0, 4090, 4096, 1_000_000];
  for (const at of offsets) run(store, put(`at ${at}`, `${'x'.repeat(at)}${sought}${'y'.repeat(5000)}`));
  const view = store.browse();
  const query = {
    prefix: '',
    text: 'grün (€)',
    inKeys: false,
    inValues: true,
    revision: view.revision,
    from: '',
    limit: 9,
    workMax: 1e6,
  };
  const { hits } = finish(search(view, query));
  assert.deepEqual(
    hits.map(({ inValue }) => inValue),
    [0, 1_000_000, 4090, 4096].map((start) => ({ start, end: start + sought.length })),
  );
  assert.ok([...search(view, query)].length > 15);
});
