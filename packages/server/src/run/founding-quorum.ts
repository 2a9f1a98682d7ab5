/**
 * Decides whether this member may create a cluster, based on one round of responses from the join addresses.
 *
 * A member with an empty data folder cannot tell whether it is new or has lost its data, and unreachable peers may belong to an existing
 * cluster. Such a cluster would have stored its acknowledged writes on a majority of the members. So creating a cluster is safe if more
 * than half of the members have empty folders.
 *
 *     3 members, this one and node2 are empty, node3 is down     create the cluster
 *     3 members, this one is empty, node2 and node3 are down     unknown: node2 and node3 may belong to a cluster
 */

/** The result of contacting one join address. */
export type Answer =
  /** The address is this member's own. */
  | 'self'
  /** A member without a cluster. */
  | 'empty'
  /** Connection refused. */
  | 'absent'
  /** The member may belong to a cluster: it is unreachable, has timed out, or is still loading its data. */
  | 'unclear';

/**
 * The decision whether to create a cluster.
 * - `found`: create the cluster.
 * - `unknown`: too few members responded.
 * - `wait`: the state of some member is still unclear.
 */
export type FounderVerdict = 'found' | 'unknown' | 'wait';

export function judgeFounder(answers: readonly Answer[]): FounderVerdict {
  if (answers.includes('unclear')) return 'wait';
  const others = answers.filter((answer) => answer !== 'self');
  const members = 1 + others.length;
  const empty = 1 + others.filter((answer) => answer === 'empty').length;
  return 2 * empty > members ? 'found' : 'unknown';
}
