/**
 * Starts an election before the timeout if the peer whose process seems gone is the leader
 * (docs/internals/decisions/election-at-once.md).
 */

import type { Tracer } from '@quorate/io';
import type { MemberId } from '@quorate/raft';
import { type Raft, suspectLeader } from '@quorate/raft/internal';
import { PRIORITY_DEFAULT } from '../common/limits.js';
import type { LeaderlessTimer } from './leaderless.js';

export interface FailureHintDependencies {
  readonly raft: Raft;
  readonly io: { readonly trace: Tracer };
  readonly deps: { requestTurn(): void };
}

export function handleFailureHint(
  parts: FailureHintDependencies,
  peer: MemberId,
  leaderless: LeaderlessTimer,
  isStopping: boolean,
): void {
  const { core } = parts.raft;
  const { priority, heartbeatTicks } = core.options;
  // A member with a low priority lets the others campaign first, and a stopping member only votes.
  const delayTicks = priority < PRIORITY_DEFAULT ? heartbeatTicks + 1 : 0;
  if (!suspectLeader(core, peer, isStopping ? Number.POSITIVE_INFINITY : delayTicks)) return;
  parts.io.trace.event('leader-gone', { leader: peer, term: core.term });
  leaderless.postpone(core.electionTimeout - core.electionElapsed);
  parts.deps.requestTurn();
}
