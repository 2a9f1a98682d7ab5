/** Tests how a member publishes its own name and addresses to the cluster. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type ListedMember, MemberList } from '../../src/members/member-list.js';
import { type PublisherOptions, publicationOf } from '../../src/requests/address-publisher.js';

const known: ListedMember = {
  id: 2,
  name: 'b',
  peerAddress: 'peer:1',
  clientAddress: 'client:1',
  instance: 'folder',
  promoteWhenCaughtUp: false,
  peerUrls: ['http://peer:1'],
  clientUrls: ['http://client:1'],
};
const self = { memberId: 2, name: 'b', peerAddress: 'peer:1', clientAddress: 'client:1' };

const publish = (publisher: PublisherOptions, ...members: ListedMember[]): ReturnType<typeof publicationOf> =>
  publicationOf(publisher, MemberList.of(members));

describe('address publishing after an automatic join', () => {
  it('a member publishes its peer and client addresses when they change', () => {
    assert.equal(publish(self, known), undefined);
    const moved = publish({ ...self, peerAddress: 'peer:2' }, known);
    assert.equal(moved?.peerAddress, 'peer:2');
    assert.equal(publish({ ...self, clientUrls: ['http://x:1'] }, known)?.clientUrls?.[0], 'http://x:1');
  });

  it('with peer TLS, a member publishes an https URL unless that URL is already taken', () => {
    const secure = { ...self, isPeerSecure: true };
    const peerUrls = ['https://peer:1'];
    assert.deepEqual(publish(secure, known), { id: 2, peerUrls });
    assert.equal(publish(secure, { ...known, peerUrls }), undefined);
    assert.equal(publish(secure, known, { ...known, id: 3, peerUrls }), undefined);
    assert.deepEqual(publish({ ...self, isPeerSecure: false }, { ...known, peerUrls }), {
      id: 2,
      peerUrls: ['http://peer:1'],
    });
  });
});

describe('address publishing after a manual add', () => {
  const given = { ...self, directoryOfGivenId: 'folder' };

  it('a member publishes its data directory id without changing its registered peer addresses', () => {
    const said = publish(given, { ...known, name: '', instance: '', clientAddress: '', clientUrls: [] });
    assert.deepEqual(said, {
      id: 2,
      name: 'b',
      clientAddress: 'client:1',
      clientUrls: ['http://client:1'],
      instance: 'folder',
    });
    assert.equal(publish({ ...given, peerAddress: 'peer:2' }, known), undefined);
    const secure = { ...given, isPeerSecure: true };
    const urls = ['http://other:1', 'http://peer:1'];
    assert.deepEqual(publish(secure, { ...known, peerUrls: urls })?.peerUrls, ['http://other:1', 'https://peer:1']);
  });
});
