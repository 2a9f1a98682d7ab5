/**
 * Gives the voters different election timeouts, so that one voter campaigns first and the others vote for it. If
 * several voters campaign at once, they split the votes, and the next attempt costs another election timeout.
 *
 * When the leader is lost, each voter waits for the election timeout and then for its own time slot. The slot order
 * changes with each term, because the voter in the first slot may be unable to stay leader.
 *
 * Slots do not always prevent a split vote. A slot may be shorter than a tick, and a voter whose applied state lags may
 * compute the wrong slot. Slots are therefore used only for the first election attempt. Later attempts use random
 * delays, which Raft needs to guarantee progress.
 *
 * A voter whose priority is below the default has its slot after those of all other voters. It then wins only if none
 * of them can.
 */

import type { RandomStream } from '@quorate/io';
import type { ConfigState, MemberId } from '@quorate/raft';
import { PRIORITY_DEFAULT } from '../common/limits.js';

/**
 * Voters start their campaigns at different times within a window. The window is this fraction of the election timeout.
 */
const SPREAD = 1 / 3;

/** Minimum number of distinct random delays. With fewer, split votes would keep recurring. */
const DISTINCT_DELAYS_MIN = 5;

/** The state machine fields needed to compute an election delay. */
export interface ElectionDelayState {
  readonly config: ConfigState;
  /** Term of the last applied entry. */
  readonly appliedTerm: number;
}

/** Returns a function that picks the jitter, in ticks, to add to the election timeout. */
export function electionDelays(
  self: MemberId,
  random: RandomStream,
  hasLeader: () => boolean,
  applied: () => ElectionDelayState,
  priority: number = PRIORITY_DEFAULT,
): (electionTicks: number) => number {
  return (electionTicks) => {
    if (!hasLeader()) return random.integer(Math.ceil(Math.max(electionTicks * SPREAD, DISTINCT_DELAYS_MIN)));

    const { config, appliedTerm } = applied();
    const count = Math.max(1, config.voters.length);
    const slot =
      ((Math.max(0, config.voters.indexOf(self)) + appliedTerm) % count) + (priority < PRIORITY_DEFAULT ? count : 0);
    const slotTicks = (electionTicks * SPREAD) / count;
    // Use only the first half of each time slot, so that vote requests can arrive before the next voter campaigns.
    return Math.floor(slot * slotTicks) + random.integer(Math.max(1, Math.ceil(slotTicks / 2)));
  };
}
