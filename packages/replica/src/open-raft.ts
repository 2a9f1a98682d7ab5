/** Opens a member's consensus core, with the member's clock and election delays. */
import { NO_MEMBER } from '@quorate/raft';
import { openRaft, type Raft } from '@quorate/raft/internal';
import type { RecoveredState } from './boot/recovery.js';
import type { ReplicaLimits } from './common/limits.js';
import { type ReplicaOptions, raftOptions } from './common/options.js';
import type { ReplicaIo } from './dependencies.js';
import type { ReplicatedState } from './state/replicated-state.js';
import { electionDelays } from './timing/election-delay.js';

export function openMemberRaft(
  options: ReplicaOptions,
  limits: ReplicaLimits,
  { clock, random }: ReplicaIo,
  initial: RecoveredState['initial'],
  state: () => ReplicatedState,
): Raft {
  const now = (): number => clock.nowMs() / options.tickMs;
  // The core draws its first election delay while it opens, before `raft` is set.
  let raft: Raft | undefined;
  const hasLeader = (): boolean => raft !== undefined && raft.leader !== NO_MEMBER;
  const delay = electionDelays(options.memberId, random.stream('elections'), hasLeader, state, options.priority);
  raft = openRaft({ ...raftOptions(options, limits, delay), now }, initial);
  return raft;
}
