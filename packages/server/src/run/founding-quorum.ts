/**
 * Decides whether this member may create a cluster, based on one round of responses from the join addresses.
 *
 * A member cannot tell a first start from a lost data folder, and unreachable peers may belong to an existing cluster. Acknowledged writes
 * are stored on a majority, so creating a cluster is safe if a majority of the members report that they are empty.
 *
 *     3 members, this one and node2 are empty, node3 is down     create the cluster
 *     3 members, this one is empty, node2 and node3 are down     unknown: both may belong to a cluster
 */

/** The result of contacting one join address. */
export type Answer =
  /** The address is this member's own. */
  | 'self'
  /** A member without a cluster. */
  | 'empty'
  /** Connection refused. */
  | 'absent'
  /** The member is unreachable, timed out or is still loading its data, so it may belong to a cluster. */
  | 'unclear';

/** Whether to create a cluster: yes (`found`), too few members responded (`unknown`), or a member's state is still unclear (`wait`). */
export type FounderVerdict = 'found' | 'unknown' | 'wait';

export function judgeFounder(answers: readonly Answer[]): FounderVerdict {
  if (answers.includes('unclear')) return 'wait';
  const others = answers.filter((answer) => answer !== 'self');
  const members = 1 + others.length;
  const empty = 1 + others.filter((answer) => answer === 'empty').length;
  return 2 * empty > members ? 'found' : 'unknown';
}
