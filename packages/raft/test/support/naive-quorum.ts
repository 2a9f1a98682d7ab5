/**
 * Computes quorums by brute force, trying every subset of voters. The code is slow, simple, and independent of
 * src/config/quorum.ts.
 */

import type { MemberId } from '../../src/common/types.js';
import type { QuorumConfig, VoteResult } from '../../src/config/quorum.js';

/** All subsets of `members`. */
export function subsetsOf(members: readonly MemberId[]): MemberId[][] {
  let subsets: MemberId[][] = [[]];
  for (const member of members) subsets = [...subsets, ...subsets.map((subset) => [...subset, member])];
  return subsets;
}

/** Returns all majorities of `voters`. If there are no voters, the empty set is the only majority. */
export function majoritiesOf(voters: readonly MemberId[]): MemberId[][] {
  if (voters.length === 0) return [[]];
  return subsetsOf(voters).filter((subset) => subset.length * 2 > voters.length);
}

/** True if `members` contains a majority of both the incoming and the outgoing voters. */
export function isQuorum(config: QuorumConfig, members: ReadonlySet<MemberId>): boolean {
  return [config.voters, config.votersOutgoing].every((half) =>
    majoritiesOf(half).some((majority) => majority.every((member) => members.has(member))),
  );
}

/** Returns the highest index that a quorum has stored. */
export function naiveCommittedIndex(config: QuorumConfig, matchOf: (id: MemberId) => number): number {
  const committed = [config.voters, config.votersOutgoing].map((half) =>
    Math.max(...majoritiesOf(half).map((majority) => Math.min(...majority.map(matchOf)))),
  );
  return Math.min(...committed);
}

/**
 * An election is won if the granted votes form a quorum, and lost if they cannot form one even with all outstanding
 * votes.
 */
export function naiveVoteResult(config: QuorumConfig, voteOf: (id: MemberId) => boolean | undefined): VoteResult {
  const voters = [...new Set([...config.voters, ...config.votersOutgoing])];
  const granted = voters.filter((id) => voteOf(id) === true);
  const silent = voters.filter((id) => voteOf(id) === undefined);
  if (isQuorum(config, new Set(granted))) return 'won';
  const winnable = subsetsOf(silent).some((subset) => isQuorum(config, new Set([...granted, ...subset])));
  return winnable ? 'pending' : 'lost';
}
