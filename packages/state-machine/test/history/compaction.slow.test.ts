/** Tests which versions the sweep frees, and how much work that takes. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { rounds } from '@quorate/testkit/common/rounds';
import { apply, del, load, platform, put, serialise, sweepAll, txn } from '@quorate/testkit/common/store';
import * as fc from 'fast-check';
import { StateMachine } from '../../src/index.js';
import { Cursor, EVERY_KEY } from '../../src/keyspace/cursor.js';
import type { Reader } from '../../src/keyspace/readers.js';
import { isTombstone, NO_VERSION } from '../../src/keyspace/versions.js';

const OPTIONS = { slabBytes: 256, markedKeysMin: 3 };

interface Change {
  readonly revision: number;
  readonly isDeletion: boolean;
}

/** The versions of each key in the tree, newest first. */
function chainsOf({ keyspace: { tree, versions } }: StateMachine): Map<string, Change[]> {
  const chains = new Map<string, Change[]>();
  for (const cursor = new Cursor(tree.root, versions, EVERY_KEY); cursor.version !== NO_VERSION; cursor.next()) {
    const chain: Change[] = [];
    for (let { version } = cursor; version !== NO_VERSION; version = versions.previous(version)) {
      chain.push({ revision: versions.modRevision(version), isDeletion: isTombstone(version) });
    }
    chains.set(versions.key(cursor.version), chain);
  }
  return chains;
}

/** The versions that a walk over every key would leave in the tree. */
function survivorsOf(store: StateMachine, readers: readonly Reader[]): Map<string, Change[]> {
  const isNeeded = (first: number, last: number): boolean =>
    last >= store.compactRevision || readers.some(({ from, to }) => from <= last && to >= first);

  const survivors = new Map<string, Change[]>();
  for (const [key, chain] of chainsOf(store)) {
    const kept = chain.filter(({ revision }, at) => {
      const newer = chain[at - 1];
      return newer === undefined || isNeeded(revision, Math.max(revision, newer.revision - 1));
    });
    const { revision, isDeletion } = chain[0] as Change;
    if (kept.length > 1 || !isDeletion || isNeeded(revision, revision)) survivors.set(key, kept);
  }
  return survivors;
}

class Run {
  store = new StateMachine(platform, OPTIONS);
  readers: Reader[] = [];

  readonly steps = {
    put: (n: number) => apply(this.store, put(`k${n % 8}`, 'v'.repeat(n % 30))),
    delete: (n: number) => apply(this.store, del(`k${n % 8}`)),
    deleteRange: (n: number) => apply(this.store, del(`k${n % 8}`, 'l')),
    deleteAndPut: (n: number) => apply(this.store, txn([], [del('k', '\0'), put(`k${n % 8}`, '')])),
    putAndDelete: (n: number) => apply(this.store, txn([], [put(`k${n % 8}`, ''), del('k4', '\0')])),
    compact: (n: number) => apply(this.store, { kind: 'compact', revision: this.store.revision - (n % 4) }),
    sweepSlice: (n: number) => this.store.sweep(1 + (n % 5)),
    freeze: () => this.readers.push(this.store.freeze().reader),
    holdHistory: () => this.readers.push(this.store.holdHistory(this.store.revision).reader),
    advance: (n: number) => {
      const reader = this.readers.find(({ to }) => to === Number.POSITIVE_INFINITY);
      if (reader) this.store.readers.advance(reader, Math.min(this.store.revision, reader.from + (n % 5)));
    },
    release: (n: number) => this.readers.splice(n % Math.max(1, this.readers.length), 1)[0]?.release(),
    // A restart and a snapshot from the leader both replace the store by a loaded one, which has no readers.
    loadSnapshot: () => {
      this.store = load(serialise(this.store.freeze()), 100, OPTIONS);
      this.readers = [];
    },
    check: () => {
      const expected = survivorsOf(this.store, this.readers);
      sweepAll(this.store, 3);
      assert.deepEqual(chainsOf(this.store), expected);
    },
  };
}

const WEIGHTS: Record<keyof Run['steps'], number> = {
  put: 16,
  delete: 5,
  deleteRange: 2,
  deleteAndPut: 2,
  putAndDelete: 2,
  compact: 8,
  sweepSlice: 8,
  freeze: 2,
  holdHistory: 1,
  advance: 2,
  release: 3,
  loadSnapshot: 1,
  check: 2,
};

test('the sweep frees exactly the compacted versions that no reader can read', () => {
  const names = Object.entries(WEIGHTS).flatMap(([name, weight]) => Array<string>(weight).fill(name));
  const anyStep = fc.tuple(fc.noBias(fc.constantFrom(...names)), fc.noBias(fc.nat(1000)));
  fc.assert(
    fc.property(fc.array(anyStep, { maxLength: 120, size: 'max' }), (steps) => {
      const run = new Run();
      for (const [name, n] of steps) {
        run.steps[name as keyof Run['steps']](n);
        run.store.checkInvariants();
      }
      run.steps.check();

      for (const reader of run.readers.splice(0)) reader.release();
      run.steps.check();
      run.store.checkInvariants();
      assert.equal(run.store.pinnedBytes, 0);
      assert.equal(run.store.keyspace.versions.count, [...chainsOf(run.store).values()].flat().length);
    }),
    { numRuns: rounds(600), seed: 1 },
  );
});

test('the work of a sweep depends on the compacted changes, and not on the size of the store', () => {
  const store = new StateMachine(platform, { collectEvents: false });
  for (let at = 0; at < 20_000; at++) apply(store, put(`k${at}`, ''));
  apply(store, { kind: 'compact', revision: store.revision });
  sweepAll(store);

  for (let at = 0; at < 100; at++) apply(store, put(`k${at * 199}`, ''));
  apply(store, { kind: 'compact', revision: store.revision });
  assert.equal(store.sweep(300), false);
  assert.equal(store.freedVersions, 100);
});
