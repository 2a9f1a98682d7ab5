/**
 * Decides whether this member may create a cluster, based on one round of responses from the join addresses.
 *
 * A member with an empty data folder cannot tell whether it is new or has lost its data, and unreachable peers may belong to an existing
 * cluster. However, an existing cluster would have stored its acknowledged writes on a majority of the members. So creating a cluster is
 * safe if more than half of the members have empty folders: the remaining members are too few to be that majority.
 *
 *     3 members, this one and node2 are empty, node3 is down     create the cluster
 *     3 members, this one is empty, node2 and node3 are down     unknown: node2 and node3 may belong to a cluster
 */

/** The result of contacting one join address. */
export type Answer =
  /** The address is this member's own. */
  | 'self'
  /** The member at this address does not belong to a cluster yet. */
  | 'empty'
  /** The address refused the connection. */
  | 'absent'
  /** The member may belong to a cluster: it is unreachable, has timed out, or is still loading its data. */
  | 'unclear';

/**
 * The decision on creating a cluster.
 * - `found`: create the cluster ("found" as in "founder"), because more than half of the members belong to no cluster.
 * - `unknown`: too many addresses refused the connection to tell whether a cluster exists.
 * - `wait`: ask again, because some member gave no clear answer and may already belong to a cluster.
 */
export type FounderVerdict = 'found' | 'unknown' | 'wait';

export function judgeFounder(answers: readonly Answer[]): FounderVerdict {
  if (answers.includes('unclear')) return 'wait';
  const others = answers.filter((answer) => answer !== 'self');
  const members = 1 + others.length;
  const empty = 1 + others.filter((answer) => answer === 'empty').length;
  return 2 * empty > members ? 'found' : 'unknown';
}
