/** Tests which addresses a member uses to connect to the other members. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { PeerAddress } from '@quorate/io';
import { EMPTY_CONFIG } from '@quorate/raft';
import { MemberList } from '../../src/members/member-list.js';
import { Peers } from '../../src/members/peers.js';

const config = { ...EMPTY_CONFIG, voters: [1, 2, 3] };

function peersOf(directory: MemberList): { peers: Peers; dialled: () => readonly PeerAddress[] } {
  let dialled: readonly PeerAddress[] = [];
  const network = {
    setPeers: (given: readonly PeerAddress[]) => void (dialled = given),
    send: () => {},
    flush: () => {},
  };
  const peers = new Peers(1, { network, clock: { nowMs: () => 0 } }, [], 10);
  peers.update(directory, config, 0);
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

describe('a member that has announced its address', () => {
  const here = { id: 2, address: 'here:2' };

  it('is dialled at that address, even if the log still has an older address', () => {
    const { peers, dialled } = peersOf(directoryAt('first'));
    peers.introduced({ peer: here, version: 1, mark: undefined });
    peers.update(directoryAt('second'), config, 0);
    assert.deepEqual(dialled()[0], here);
  });

  for (const order of ['before', 'after']) {
    it(`can return to its old address when the announcement arrived ${order} the matching log entry`, () => {
      const { peers, dialled } = peersOf(directoryAt('first'));
      if (order === 'after') peers.update(directoryAt('here'), config, 0);
      peers.introduced({ peer: here, version: 1, mark: undefined });
      peers.update(directoryAt('here'), config, 0);

      peers.introduced({ peer: { id: 2, address: 'first:2' }, version: 1, mark: undefined });
      peers.update(directoryAt('here'), config, 0);
      assert.deepEqual(dialled()[0], { id: 2, address: 'first:2' });
    });
  }

  it('is dialled at the new address after an address change', () => {
    const { peers, dialled } = peersOf(directoryAt('here'));
    peers.introduced({ peer: here, version: 1, mark: undefined });
    peers.update(directoryAt('there'), config, 0);
    assert.deepEqual(dialled()[0], { id: 2, address: 'there:2' });
  });
});

describe('a member whose address was reported by a peer', () => {
  it('is dialled at the reported address unless it is already connected', () => {
    const directory = directoryAt('host');
    const { peers, dialled } = peersOf(directory);
    peers.introduced({ peer: { id: 2, address: 'host:2' }, version: 1, mark: undefined });
    const said = [2, 3, 4].map((id) => ({ id, address: `moved:${id}` }));
    assert.deepEqual(
      said.map((peer) => peers.learnAddress(peer)),
      [false, true, true],
    );
    peers.update(directory, config, 0);
    assert.deepEqual(dialled(), [
      { id: 2, address: 'host:2' },
      { id: 3, address: 'moved:3' },
      { id: 4, address: 'moved:4' },
    ]);
  });

  it('is dialled by a new member whose log contains no members yet', () => {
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
