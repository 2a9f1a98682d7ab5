/**
 * Decides whether this member may create a cluster, based on one round of responses from the join addresses.
 *
 * A member with an empty data folder cannot tell whether it is new or has lost its data, and unreachable peers may belong to an existing
 * cluster. Such a cluster would have stored its acknowledged writes on a majority of the members. So creating a cluster is safe if a
 * majority report that their folders are empty.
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

/**
 * The decision whether to create a cluster. `found` means create it. `unknown` means that too few members responded. `wait` means that the
 * state of some member is still unclear.
 */
export type FounderVerdict = 'found' | 'unknown' | 'wait';

export function judgeFounder(answers: readonly Answer[]): FounderVerdict {
  if (answers.includes('unclear')) return 'wait';
  const others = answers.filter((answer) => answer !== 'self');
  const members = 1 + others.length;
  const empty = 1 + others.filter((answer) => answer === 'empty').length;
  return 2 * empty > members ? 'found' : 'unknown';
}
