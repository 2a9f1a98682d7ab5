/** Publishes this member's name and addresses whenever they differ from its record in the member list. */

import type { ReplicaOptions } from '../common/options.js';
import { RESTORED_PREFIX } from '../members/directory-ids.js';
import type { ListedMember, MemberList, Publication } from '../members/member-list.js';
import { orderedPeerUrls, urlsOf } from '../members/peer-urls.js';
import type { AdminOperation } from './admin.js';

export type PublisherOptions = Pick<
  ReplicaOptions,
  | 'memberId'
  | 'name'
  | 'peerAddress'
  | 'isPeerSecure'
  | 'clientAddress'
  | 'clientUrls'
  | 'directoryOfGivenId'
  | 'instance'
>;

export class AddressPublisher {
  readonly #options: PublisherOptions;
  readonly #administer: (operation: AdminOperation, done: () => void) => void;
  #isInFlight = false;

  constructor(publisher: PublisherOptions, administer: (operation: AdminOperation, done: () => void) => void) {
    this.#options = publisher;
    this.#administer = administer;
  }

  /**
   * Publishes this member's name and addresses if its record in the member list is out of date. Call this at each tick
   * while a leader is known.
   */
  tick(memberList: MemberList): void {
    if (this.#isInFlight) return;
    const publication = publicationOf(this.#options, memberList);
    if (publication === undefined) return;
    this.#isInFlight = true;
    this.#administer({ kind: 'publish', publication }, () => {
      this.#isInFlight = false;
    });
  }
}

/** Returns this member's name and addresses for publishing, or undefined if the member list is up to date. */
export function publicationOf(publisher: PublisherOptions, memberList: MemberList): Publication | undefined {
  const known = memberList.get(publisher.memberId);
  if (known === undefined) return undefined;

  const { memberId: id, name, peerAddress, clientAddress, directoryOfGivenId: instance } = publisher;
  const clientUrls = publisher.clientUrls ?? urlsOf(clientAddress);
  const isPublished =
    known.name === name && known.clientAddress === clientAddress && clientUrls.join(',') === known.clientUrls.join(',');

  if (instance === undefined) {
    if (known.instance === '' && publisher.instance?.startsWith(RESTORED_PREFIX) === true) {
      return { id, instance: publisher.instance };
    }
    if (!isPublished || known.peerAddress !== peerAddress) return { id, name, peerAddress, clientAddress, clientUrls };
  } else if (!isPublished || known.instance !== instance) {
    return { id, name, clientAddress, clientUrls, instance };
  }
  return schemePublication(publisher, known, memberList);
}

/**
 * Returns an update that corrects the scheme (http or https) of this member's peer URL.
 *
 * The correction is published on its own, after the member's other fields. If another member already has the corrected
 * URL, the member list ignores the whole update, and any other fields in it would be lost too.
 */
function schemePublication(
  { memberId: id, peerAddress, isPeerSecure }: PublisherOptions,
  known: ListedMember,
  memberList: MemberList,
): Publication | undefined {
  if (isPeerSecure === undefined) return undefined;
  const [wrong = ''] = urlsOf(peerAddress, !isPeerSecure);
  if (!known.peerUrls.includes(wrong)) return undefined;
  const urls = new Set([...known.peerUrls.filter((url) => url !== wrong), ...urlsOf(peerAddress, isPeerSecure)]);
  const peerUrls = orderedPeerUrls([...urls]);
  return peerUrls === undefined || memberList.byPeerUrls(peerUrls, id) !== undefined ? undefined : { id, peerUrls };
}
