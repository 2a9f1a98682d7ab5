/**
 * Static clusters: all members start with the same list of names and peer URLs, as with etcd's `--initial-cluster`.
 * See replica/src/boot/listed-start.ts for how they bootstrap the cluster.
 */

import { orderedPeerUrls } from '@quorate/replica';
import type { Check } from '@quorate/store/arguments';
import { checks } from '@quorate/store/arguments';
import { invalid } from '@quorate/store/common';
import { memberName, requireMembersFit, urls } from './kinds.js';
import { idsOf, type StaticIds } from './member-ids.js';

export interface StaticMember {
  readonly name: string;
  /** Peer URLs such as `http://10.0.0.1:2380`. */
  readonly peerUrls: readonly string[];
}

export interface StaticCluster {
  /** A string that gives different ids to clusters that have the same member list. */
  readonly token: string;
  /** All members, including this one under its own name. */
  readonly members: readonly StaticMember[];
  /**
   * `new`: the listed members create the cluster together.
   * `existing`: the cluster is already running, and this member's peer URLs have been added to it.
   */
  readonly state: 'new' | 'existing';
}

/** Validators for a static cluster's token and member list. staticIds() makes additional checks on the peer URLs. */
const MEMBER_LIST_CHECKS = {
  token: checks.text,
  members: checks.listOf(
    checks.lenientRecord<StaticMember>({ name: memberName, peerUrls: urls }),
    'a list of { name, peerUrls }',
  ),
} as const;

export const staticCluster: Check<StaticCluster> = checks.lenientRecord({
  ...MEMBER_LIST_CHECKS,
  state: checks.oneOf('new', 'existing'),
});

const checkMemberList = checks.lenientRecord<Pick<StaticCluster, 'token' | 'members'>>(MEMBER_LIST_CHECKS);

/**
 * Computes the ids of a static cluster and its members. As in etcd, every member derives the same ids from the member
 * list.
 */
export function staticIds(cluster: Pick<StaticCluster, 'token' | 'members'>): StaticIds {
  const { token, members: given } = checkMemberList('', cluster);
  const members = given.map(({ name, peerUrls }) => {
    const ordered = orderedPeerUrls(peerUrls);
    if (ordered === undefined) {
      throw invalid(`member "${name}" has no usable peer URLs: "${peerUrls.join(',')}"`);
    }
    return { name, peerUrls: ordered };
  });

  requireMembersFit(JSON.stringify(members).length);
  const ids = idsOf(token, members);
  if (new Set(ids.members.map(({ id }) => id)).size < members.length) {
    throw invalid('two members have the same peer URLs');
  }
  return ids;
}
