/** Tests what a member reports when it is asked which members it knows. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { EMPTY_CONFIG, type Entry, type EntryType } from '@quorate/raft';
import { encodeMembers, encodePublication, MemberList } from '../../src/members/member-list.js';
import { peerViewOf, startedMembersIn } from '../../src/members/peer-view.js';

type Traced = Parameters<typeof startedMembersIn>[0];

const own = { clusterId: 77, memberId: 1 };

function directoryOf(...ids: readonly number[]): MemberList {
  const members = ids.map((id) => ({
    id,
    name: `n${id}`,
    peerAddress: `host:${id}`,
    clientAddress: '',
    instance: '',
    promoteWhenCaughtUp: false,
  }));
  const memberList = new MemberList();
  const config = { ...EMPTY_CONFIG, voters: ids };
  memberList.applyConfigChange({ changes: [], transition: 'auto', context: encodeMembers(members) }, config);
  return memberList;
}

/** Returns a stub member with the given vote, applied index and log contents. */
function traced(vote: number, applied: number, contents: readonly Uint8Array[], type: EntryType = 'normal'): Traced {
  const entry = (index: number): Entry => ({ index, term: 1, type, data: contents[index - 1] as Uint8Array });
  return { core: { vote, log: { applied, entry, lastIndex: contents.length } } };
}

function startedIn(memberList: MemberList, heardOf: readonly number[]): readonly number[] {
  const { members } = peerViewOf(own, memberList, heardOf, 2);
  return members.filter(({ isStarted }) => isStarted).map(({ id }) => id);
}

describe('detecting started members', () => {
  it('a member counts as started when the member list has its client URLs', () => {
    const memberList = directoryOf(1, 2, 3);
    assert.deepEqual(startedIn(memberList, []), []);
    memberList.applyPublication({ id: 2, instance: 'folder' });
    memberList.applyPublication({ id: 3, clientUrls: ['http://host:3'] });
    assert.deepEqual(startedIn(memberList, []), [2, 3]);
  });

  it('a member counts as started when a message from it has been received', () => {
    assert.deepEqual(startedIn(directoryOf(1, 2, 3), [3]), [3]);
  });
});

describe('[M4] evidence that a member has started', () => {
  const command = Uint8Array.of(1, 2, 3);

  it('a member counts as started once it has received a vote', () => {
    assert.deepEqual(startedMembersIn(traced(2, 0, [])), [2]);
  });

  it('a member counts as started once it has published its addresses in the log', () => {
    const published = encodePublication({ id: 2, instance: 'folder' });
    const addressed = encodePublication({ id: 3, clientUrls: ['http://host:3'] });
    assert.deepEqual(startedMembersIn(traced(0, 1, [command, published, new Uint8Array(0), addressed])), [0, 2, 3]);
    assert.deepEqual(
      startedMembersIn(traced(0, 2, [command, published])),
      [0],
      'what is applied stands in the directory',
    );
  });

  it('a member does not count as started just because an operator updated its peer URLs', () => {
    const moved = encodePublication({ id: 2, peerUrls: ['http://host:9'] });
    assert.deepEqual(startedMembersIn(traced(0, 0, [moved])), [0]);
    assert.deepEqual(startedMembersIn(traced(0, 0, [Uint8Array.of(0xfe)], 'config')), [0]);
  });
});
