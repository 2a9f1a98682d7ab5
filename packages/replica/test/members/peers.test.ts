/** Tests which addresses a member uses to connect to the other members. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { PeerAddress } from '@quorate/io';
import { EMPTY_CONFIG } from '@quorate/raft';
import { MemberList } from '../../src/members/member-list.js';
import { Peers } from '../../src/members/peers.js';

const config = { ...EMPTY_CONFIG, voters: [1, 2, 3] };

function peersOf(memberList: MemberList): { peers: Peers; dialled: () => readonly PeerAddress[] } {
  let dialled: readonly PeerAddress[] = [];
  const network = {
    setPeers: (given: readonly PeerAddress[]) => void (dialled = given),
    send: () => {},
    flush: () => {},
  };
  const peers = new Peers(1, { network, clock: { nowMs: () => 0 } }, [], 10);
  peers.update(memberList, config, 0);
  return { peers, dialled: () => dialled };
}

function directoryAt(place: string): MemberList {
  const members = [1, 2, 3].map((id) => ({
    id,
    name: `n${id}`,
    peerAddress: `${place}:${id}`,
    clientAddress: '',
    instance: '',
    promoteWhenCaughtUp: false,
  }));
  return MemberList.of(members);
}

describe('addresses announced by members', () => {
  const here = { id: 2, address: 'here:2' };

  it('an announced address takes precedence over an older address in the log', () => {
    const { peers, dialled } = peersOf(directoryAt('first'));
    peers.introduced({ peer: here, version: 1, mark: undefined });
    peers.update(directoryAt('second'), config, 0);
    assert.deepEqual(dialled()[0], here);
  });

  for (const order of ['before', 'after']) {
    it(`a member can move back to its old address (first move announced ${order} it was logged)`, () => {
      const { peers, dialled } = peersOf(directoryAt('first'));
      if (order === 'after') peers.update(directoryAt('here'), config, 0);
      peers.introduced({ peer: here, version: 1, mark: undefined });
      peers.update(directoryAt('here'), config, 0);

      peers.introduced({ peer: { id: 2, address: 'first:2' }, version: 1, mark: undefined });
      peers.update(directoryAt('here'), config, 0);
      assert.deepEqual(dialled()[0], { id: 2, address: 'first:2' });
    });
  }

  it('a later address change in the log overrides an announced address', () => {
    const { peers, dialled } = peersOf(directoryAt('here'));
    peers.introduced({ peer: here, version: 1, mark: undefined });
    peers.update(directoryAt('there'), config, 0);
    assert.deepEqual(dialled()[0], { id: 2, address: 'there:2' });
  });
});

describe('addresses reported by peers', () => {
  it('a disconnected member is dialled at the address that a peer reports for it', () => {
    const memberList = directoryAt('host');
    const { peers, dialled } = peersOf(memberList);
    peers.introduced({ peer: { id: 2, address: 'host:2' }, version: 1, mark: undefined });
    const said = [2, 3, 4].map((id) => ({ id, address: `moved:${id}` }));
    assert.deepEqual(
      said.map((peer) => peers.learnAddress(peer)),
      [false, true, true],
    );
    peers.update(memberList, config, 0);
    assert.deepEqual(dialled(), [
      { id: 2, address: 'host:2' },
      { id: 3, address: 'moved:3' },
      { id: 4, address: 'moved:4' },
    ]);
  });

  it('a new member dials reported addresses while its own member list is still empty', () => {
    const { peers, dialled } = peersOf(new MemberList());
    const said = [1, 2].map((id) => ({ id, address: `host:${id}` }));
    assert.deepEqual(
      said.map((peer) => peers.learnAddress(peer)),
      [false, true],
    );
    peers.update(new MemberList(), config, 0);
    assert.deepEqual(dialled(), [{ id: 2, address: 'host:2' }]);
  });
});
