/**
 * Tests when a member must stop itself: after it was removed from the cluster, or after it has lost its stored vote.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { nodePlatform } from '@quorate/io/node';
import { type ConfigState, EMPTY_CONFIG } from '@quorate/raft';
import { PeerEncoder } from '@quorate/transport/wire';
import { encodeMembers, FORCED_REMOVAL_CONTEXT, MemberList } from '../src/members/member-list.js';
import type { Replica } from '../src/replica.js';
import {
  isOnlyVoter,
  isRemovalConfirmed,
  isUnknownPeer,
  reasonToStop,
  reusedIdFailure,
} from '../src/stop-conditions.js';
import { VirtualCluster, type VirtualMember } from './virtual-cluster.js';

type State = Parameters<typeof reasonToStop>[1];
type Consensus = Parameters<typeof reasonToStop>[2];

const self = { memberId: 1, directoryOfGivenId: 'folder' };
const leading: Consensus = { role: 'leader', term: 3, core: { pendingConfigIndex: 7 } };

function configOf(voters: readonly number[], learners: readonly number[] = []): ConfigState {
  return { ...EMPTY_CONFIG, voters, learners };
}

/**
 * Builds a cluster state. `ids` lists everyone who has ever been a member, and `config` holds the current members.
 * `instance` identifies the data directory of member 1.
 */
function stateOf(config: ConfigState, ids: readonly number[] = [1], instance = 'folder'): State {
  const members = ids.map((id) => ({
    id,
    name: `n${id}`,
    peerAddress: `peer:${id}`,
    clientAddress: '',
    instance: id === 1 ? instance : '',
    promoteWhenCaughtUp: false,
  }));
  const memberList = new MemberList();
  const all = configOf(ids);
  memberList.applyConfigChange({ changes: [], transition: 'auto', context: encodeMembers(members) }, all);
  memberList.applyConfigChange({ changes: [], transition: 'auto', context: new Uint8Array(0) }, config);
  return { appliedIndex: 9, appliedTerm: 3, config, memberList };
}

/**
 * True if a member decides to stop after the peers in `reporters` have told it that it was removed. The election
 * timeout is ten ticks.
 */
function isStopped(voters: readonly number[], reporters: readonly number[], leaderlessTicks = 0): boolean {
  return isRemovalConfirmed(configOf(voters), new Set(reporters), leaderlessTicks, 10);
}

describe('removal from the cluster', () => {
  it('a removed leader does not stop until it has given up leadership', () => {
    const state = stateOf(configOf([2, 3]), [1, 2, 3]);
    assert.equal(reasonToStop(self, state, { ...leading, role: 'follower' }, [])?.code, 'removed');
    assert.equal(reasonToStop(self, state, leading, []), undefined);
  });
});

describe('removal reported by peers', () => {
  it('[M7] a member keeps running as long as a quorum of voters still accepts it', () => {
    assert.equal(isStopped([1, 2, 3], []), false);
    assert.equal(isStopped([1, 2, 3], [2]), false);
    assert.equal(isStopped([1, 2, 3, 4, 5], [2, 3]), false);
    assert.equal(isStopped([1, 2, 3], [2], 599), false);
  });

  it('a member reported as removed stops if it has no quorum or cannot find a leader', () => {
    assert.equal(isStopped([1, 2, 3], [2, 3]), true);
    assert.equal(isStopped([1, 2], [2]), true);
    assert.equal(isStopped([], [2]), true);
    assert.equal(isStopped([1, 2, 3], [2], 600), true);
    assert.equal(isStopped([1, 2, 3], [], 600), false);
  });
});

describe('member id reuse', () => {
  it('[M4] a member stops when its id is registered to another data directory', () => {
    assert.equal(reusedIdFailure(self, stateOf(configOf([1])).memberList), undefined);
    assert.equal(reusedIdFailure(self, stateOf(configOf([1]), [1], '').memberList), undefined);
    assert.equal(reusedIdFailure(self, new MemberList()), undefined);
    const found = reusedIdFailure(self, stateOf(configOf([1]), [1], 'another').memberList);
    assert.equal(found?.code, 'data-folder');
    assert.match(found?.message ?? '', /member 1 has already been bootstrapped/);
  });

  it('a member that joined automatically is not checked for id reuse', () => {
    const state = stateOf(configOf([1]), [1], 'another');
    assert.equal(reusedIdFailure({ memberId: 1, directoryOfGivenId: undefined }, state.memberList), undefined);
  });
});

describe('single-member cluster', () => {
  const alone = stateOf(configOf([1]));

  it('[M6] the member stops when an unknown member with the same cluster id connects', () => {
    const found = reasonToStop(self, alone, leading, [2]);
    assert.equal(found?.code, 'data-folder');
    assert.match(found?.message ?? '', /member 2 belongs to this cluster and is unknown to member 1/);
    const withLearner = stateOf(configOf([1], [2]), [1, 2]);
    assert.equal(reasonToStop(self, withLearner, leading, [2, 3])?.code, 'data-folder');
  });

  it('the member keeps running when an unknown member connects after --force-new-cluster was used', () => {
    const severed = stateOf(configOf([1]), [1, 2]);
    const change = { changes: [], transition: 'auto', context: FORCED_REMOVAL_CONTEXT } as const;
    severed.memberList.applyConfigChange(change, severed.config);
    assert.equal(reasonToStop(self, severed, leading, [3]), undefined);
    const kept = { ...severed, memberList: MemberList.decode(severed.memberList.encode()) };
    assert.equal(reasonToStop(self, kept, leading, [3]), undefined);
    assert.equal(isUnknownPeer(3, 1, kept), true);
  });

  it('the member keeps running when known or removed members connect', () => {
    assert.equal(reasonToStop(self, alone, leading, []), undefined);
    assert.equal(reasonToStop(self, stateOf(configOf([1], [2]), [1, 2]), leading, [2]), undefined);
    assert.equal(reasonToStop(self, stateOf(configOf([1]), [1, 2]), leading, [2]), undefined);
  });

  it('[M6] the member ignores Raft messages from an unknown member, even right after startup', () => {
    const cluster = new VirtualCluster(1);
    const [member] = cluster.members as [VirtualMember];
    member.kill();
    member.start();
    cluster.until(() => member.replica !== undefined);
    const replica = member.replica as Replica;
    // Send an append from an unknown member, which has an unrelated log. Choose the previous index and term to match
    // the receiver's last entry, so that the append looks valid.
    const { index: previousIndex, term: previousTerm } = replica.state.position;
    const append = {
      type: 'append',
      from: 2,
      to: 1,
      term: 9,
      previousIndex,
      previousTerm,
      entries: [],
      commit: 0,
    } as const;
    const chunks = new PeerEncoder(nodePlatform).encode({ kind: 'raft', message: append });
    replica.frame(2, 'append', Buffer.concat(chunks));
    assert.notEqual(replica.raft.term, 9);
    cluster.until(() => cluster.leader === member);
    assert.throws(
      () => replica.introduced({ peer: { id: 2, address: 'member-2:1' }, version: 1, mark: undefined }),
      /halts: .* unknown to member 1/,
    );
  });

  it('the member applies all pending configuration changes before it treats a peer as unknown', () => {
    assert.equal(reasonToStop(self, alone, { ...leading, role: 'candidate' }, [2]), undefined);
    assert.equal(reasonToStop(self, alone, { ...leading, term: 4 }, [2]), undefined);
    assert.equal(reasonToStop(self, alone, { ...leading, core: { pendingConfigIndex: 10 } }, [2]), undefined);
  });
});

it('a member of a cluster with several voters keeps running when an unknown member connects', () => {
  assert.equal(reasonToStop(self, stateOf(configOf([1, 2]), [1, 2]), leading, [3]), undefined);
  assert.equal(isUnknownPeer(3, 1, stateOf(configOf([1, 2]), [1, 2])), false);
  assert.equal(isUnknownPeer(3, 1, stateOf(configOf([1]))), true);
  assert.equal(isUnknownPeer(2, 1, stateOf(configOf([1], [2]), [1, 2])), false);
  assert.equal(isOnlyVoter(configOf([1]), 1), true);
  assert.equal(isOnlyVoter(configOf([2]), 1), false);
  assert.equal(isOnlyVoter({ ...configOf([1]), votersOutgoing: [1, 2] }, 1), false);
});
