/** Breaks each Raft invariant on purpose, and tests that the invariant checks report the id of the broken invariant. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { checkState, checkTransition, Raft, snapshotState } from '../src/index.js';
import { configOf, initialOf } from './support/member.js';

const DATA = new Uint8Array(10);

function drain(raft: Raft): Raft {
  while (raft.hasReady()) {
    const ready = raft.ready();
    raft.persisted(ready.id);
    const last = ready.committedEntries.at(-1);
    if (last !== undefined) raft.applied(last.index);
  }
  return raft;
}

/** Creates the leader of a single-voter cluster, with one proposal already applied. */
function leader(): Raft {
  const raft = new Raft(configOf(), initialOf([1]));
  raft.campaign();
  drain(raft);
  raft.propose(DATA);
  return drain(raft);
}

/** Returns the core's state, cast to a type that lets the test modify it. */
function writable(raft: Raft): Record<string, unknown> & { log: Record<string, unknown> } {
  return raft.core as unknown as Record<string, unknown> & { log: Record<string, unknown> };
}

/** Overrides a getter or field of `target`. */
function set(target: object, name: string, value: unknown): void {
  Object.defineProperty(target, name, { value, configurable: true, writable: true });
}

function broken(id: string): RegExp {
  return new RegExp(`assertion failed: ${id.slice(1, -1)} `);
}

describe('checkState', () => {
  it('accepts the state of a leader', () => {
    checkState(leader());
  });

  const cases: readonly (readonly [string, string, (raft: Raft) => void])[] = [
    ['[S1]', 'an applied index beyond the commit index', (raft) => set(writable(raft).log, 'commit', 1)],
    [
      '[S1]',
      'a persisted index beyond the entries sent to the disk',
      (raft) => set(writable(raft).log, 'persistedIndex', 99),
    ],
    ['[S2]', "an entry whose term is later than the member's current term", (raft) => set(writable(raft), 'term', 1)],
    ['[S3]', 'a leader that follows another leader', (raft) => set(writable(raft), 'leader', 2)],
    ['[S3]', 'a leader that voted for another member', (raft) => set(writable(raft), 'vote', 2)],
    ['[S4]', 'a leader that does not track its own progress', (raft) => raft.core.progress.clear()],
    ['[S6]', 'a wrong count of uncommitted bytes', (raft) => set(writable(raft), 'uncommittedBytes', 7)],
    [
      '[S7]',
      'a follower that still has leader-only state',
      (raft) => {
        set(writable(raft), 'role', 'follower');
        set(writable(raft), 'leader', 0);
      },
    ],
  ];
  for (const [id, name, breakIt] of cases) {
    it(`${id} detects ${name}`, () => {
      const raft = leader();
      breakIt(raft);
      assert.throws(() => checkState(raft), broken(id));
    });
  }

  it('[S5] detects two unapplied configuration changes in one term', () => {
    const raft = leader();
    const change = { changes: [], transition: 'auto', context: DATA } as const;
    raft.proposeConfigChange({ ...change, changes: [{ type: 'add-learner', member: 2 }] });
    const { log } = raft.core;
    const last = log.entry(log.lastIndex);
    log.append({ ...last, index: last.index + 1 });
    assert.throws(() => checkState(raft), /assertion failed: S5 /);
  });
});

describe('checkTransition', () => {
  const cases: readonly (readonly [string, string, (before: ReturnType<typeof snapshotState>) => object])[] = [
    ['[T1]', 'the term decreases', (before) => ({ term: before.term + 1 })],
    ['[T2]', 'the vote changes within a term', () => ({ vote: 3 })],
    ['[T3]', 'the commit index decreases', (before) => ({ commit: before.commit + 1 })],
    ['[T3]', 'the applied index decreases', (before) => ({ applied: before.applied + 1 })],
    ['[T4]', 'a committed entry changes', (before) => ({ commitTerm: before.commitTerm + 1 })],
    ['[T5]', 'a leader loses an entry', (before) => ({ lastIndex: before.lastIndex + 1 })],
    ['[T6]', 'a follower becomes leader without first being a candidate', () => ({ role: 'follower' })],
  ];
  for (const [id, name, wrongBefore] of cases) {
    it(`${id} fails when ${name}`, () => {
      const raft = leader();
      const before = snapshotState(raft);
      checkTransition(before, raft);
      assert.throws(() => checkTransition({ ...before, ...wrongBefore(before) }, raft), broken(id));
    });
  }
});
