/**
 * Validates the result of the user's `join` callback, which could be anything: an unrelated reply, an error page or
 * undefined.
 */

import type { BootstrapList, JoinStepResult } from '@quorate/replica';
import { checks, isObject } from '@quorate/store/arguments';
import { type StaticCluster, staticCluster, staticIds } from '../arguments/static-cluster.js';

const NAME = 'the result of join';

const checkJoinedFields = checks.lenientRecord({
  clusterId: checks.integer(1),
  memberId: checks.integer(1),
  members: checks.listOf(
    checks.lenientRecord({ id: checks.integer(1), peerAddress: checks.text }),
    'a list of members',
  ),
});

/** Throws a StoreError `invalid-argument` for a response of the wrong form. */
export function checkJoinResult(given: unknown): JoinStepResult {
  if (given === undefined) return { kind: 'nothing' };
  if (isObject(given) && 'found' in given) {
    const { found } = given;
    return found === 'alone'
      ? { kind: 'found' }
      : { kind: 'found', list: bootstrapList(staticCluster(`${NAME}: found`, found)) };
  }

  const { clusterId, memberId, members } = checkJoinedFields(NAME, given);
  return {
    kind: 'joined',
    clusterId,
    memberId,
    members: members.map(({ id, peerAddress: address }) => ({ id, address })),
  };
}

export function bootstrapList(cluster: StaticCluster): BootstrapList {
  return { ...staticIds(cluster), state: cluster.state };
}
