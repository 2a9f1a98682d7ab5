/** Tests restarting a member whose log has configuration changes beyond the stored commit index. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type ConfigChange, type Entry, encodeConfigChange, type InitialState, Raft } from '../src/index.js';
import { configOf, initialOf } from './support/member.js';

function addVoter(index: number, member: number): Entry {
  const change: ConfigChange = {
    changes: [{ type: 'add-voter', member }],
    transition: 'auto',
    context: new Uint8Array(0),
  };
  return { index, term: 1, type: 'config', data: encodeConfigChange(change) };
}

function normal(index: number): Entry {
  return { index, term: 1, type: 'normal', data: new Uint8Array(1) };
}

function restart(entries: readonly Entry[], initial: InitialState = initialOf([1, 2, 3])): Raft {
  return new Raft(configOf(), { ...initial, entries });
}

/** Applies all entries known to be committed, starts a campaign, and returns the members that are asked for a vote. */
function asked(raft: Raft): readonly number[] {
  const { id, committedEntries } = raft.ready();
  for (const entry of committedEntries) {
    if (entry.type === 'config') raft.applyConfigChange(entry);
    else raft.applied(entry.index);
  }
  raft.persisted(id);
  raft.campaign();
  return raft
    .ready()
    .messages.filter(({ type }) => type === 'pre-vote')
    .map(({ to }) => to);
}

test('[C3] a restarted member treats all but the last configuration change in its log as committed', () => {
  const raft = restart([normal(2), addVoter(3, 4), normal(4), addVoter(5, 5), normal(6)]);
  assert.equal(raft.commit, 3);
  assert.deepEqual(asked(raft), [2, 3, 4], 'the voters after the first change');
});

test('[C3] a commit index inferred from the log at startup is synced to disk', () => {
  const raft = restart([addVoter(2, 4), addVoter(3, 5)]);
  const { hardState, mustSync } = raft.ready();
  assert.deepEqual(hardState, { term: 1, vote: 0, commit: 2 });
  assert.equal(mustSync, true);
});

test('a restarted member does not assume that the only configuration change in its log is committed', () => {
  const raft = restart([normal(2), addVoter(3, 4), normal(4)]);
  assert.equal(raft.commit, 1);
  assert.deepEqual(asked(raft), [2, 3]);
});
