/**
 * Computes commit indexes and vote results.
 *
 * A majority of n voters has floor(n/2)+1 members. Any two majorities share a member, so a committed entry survives an
 * election (Raft paper 5.4.3). A joint configuration (Raft thesis 4.3) has two sets of voters, and a decision needs a
 * majority of each.
 *
 * An index is committed if a majority has stored it. With the voters' match indexes in ascending order, the highest
 * committed index is at position n - (floor(n/2)+1): the voters from that position onwards form a majority.
 *
 *     match   3  5  5  8  9        n = 5, position 2: index 5 is on three voters, index 8 on two only
 *                  ^
 *
 * Other stores had many bugs here [B13] [B14] [B15] [B16] [B17]. So all quorums are computed in this file, and the
 * tests compare the results with a brute-force search over all majorities.
 */
import { assert } from '@quorate/common/assert';
import type { MemberId } from '../common/types.js';

/** The voters. `votersOutgoing` is empty outside a joint configuration. Neither list contains duplicates. */
export interface QuorumConfig {
  readonly voters: readonly MemberId[];
  readonly votersOutgoing: readonly MemberId[];
}

/** `pending` means that the outstanding votes could still form a majority; `lost` means that they cannot. */
export type VoteResult = 'won' | 'lost' | 'pending';

/** Size of a majority of `voterCount` voters. */
export function majorityOf(voterCount: number): number {
  return Math.floor(voterCount / 2) + 1;
}

/**
 * Returns the highest index that a majority of the voters has stored, or Infinity if there are no voters. In a joint
 * configuration, the index needs a majority of both the old and the new voters.
 *
 * `matchOf` returns the last durable index of a voter, or 0 if unknown. This function is not reentrant, because it uses
 * a shared scratch array.
 */
export function committedIndex(config: QuorumConfig, matchOf: (id: MemberId) => number): number {
  return Math.min(majorityIndex(config.voters, matchOf), majorityIndex(config.votersOutgoing, matchOf));
}

/**
 * Counts the votes for an election, a read confirmation or a leader's quorum check. `voteOf` returns undefined for a
 * missing vote.
 *
 * In a joint configuration, winning takes a majority of both the old and the new voters. An empty set of voters counts
 * as agreeing.
 */
export function voteResult(config: QuorumConfig, voteOf: (id: MemberId) => boolean | undefined): VoteResult {
  const incoming = majorityVote(config.voters, voteOf);
  if (incoming === 'lost') return 'lost';
  const outgoing = majorityVote(config.votersOutgoing, voteOf);
  if (outgoing === 'lost') return 'lost';
  return incoming === 'won' && outgoing === 'won' ? 'won' : 'pending';
}

/** Voter sets up to this size are sorted without allocating. */
const SCRATCH_VOTERS_MAX = 7;

const scratch = new Float64Array(SCRATCH_VOTERS_MAX);

/** The highest index that a majority of `voters` has stored; Infinity if there are no voters. */
function majorityIndex(voters: readonly MemberId[], matchOf: (id: MemberId) => number): number {
  const count = voters.length;
  if (count === 0) return Number.POSITIVE_INFINITY;

  const sorted = count <= SCRATCH_VOTERS_MAX ? scratch : new Float64Array(count);
  // Insertion sort in ascending numeric order.
  let filled = 0;
  for (const id of voters) {
    const match = matchOf(id);
    assert(Number.isSafeInteger(match) && match >= 0, () => `invalid match index for member ${id}: ${match}`);
    let position = filled;
    for (; position > 0; position--) {
      const left = sorted[position - 1] as number;
      if (left <= match) break;
      sorted[position] = left;
    }
    sorted[position] = match;
    filled++;
  }

  return sorted[count - majorityOf(count)] as number;
}

function majorityVote(voters: readonly MemberId[], voteOf: (id: MemberId) => boolean | undefined): VoteResult {
  if (voters.length === 0) return 'won';
  let granted = 0;
  let missing = 0;
  for (const id of voters) {
    const vote = voteOf(id);
    if (vote === undefined) missing++;
    else if (vote) granted++;
  }
  const majority = majorityOf(voters.length);
  if (granted >= majority) return 'won';
  return granted + missing >= majority ? 'pending' : 'lost';
}
