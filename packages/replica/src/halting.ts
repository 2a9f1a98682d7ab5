/** Decides from the state of a member's components whether the member must halt. */
import type { MemberId } from '@quorate/raft';
import type { Quarantine } from './checks/quarantine.js';
import type { Failure } from './common/failure.js';
import { isRemovalConfirmed, reasonToStop, removedFailure } from './stop-conditions.js';
import type { StoreTasks } from './store-tasks.js';
import type { LeaderlessTimer } from './timing/leaderless.js';
import type { ReplicaComponents } from './wiring.js';

interface HaltCheckDependencies extends Pick<ReplicaComponents, 'options' | 'raft' | 'peers' | 'requests' | 'state'> {
  readonly storeTasks: StoreTasks;
  readonly quarantine: Quarantine;
  readonly leaderless: LeaderlessTimer;
}

export class HaltCheck {
  readonly #parts: HaltCheckDependencies;

  constructor(parts: HaltCheckDependencies) {
    this.#parts = parts;
  }

  /** Whether the member must believe the peers that report its removal. */
  get isRemovalConfirmed(): boolean {
    const { options, raft, peers, state, leaderless } = this.#parts;
    const { removalReporters } = peers;
    // Even if peers report that this member was removed, keep running while a configuration change is unapplied. That
    // change may add voters that cannot reach a quorum without this member.
    if (removalReporters.size === 0 || raft.core.hasUnappliedConfig) return false;
    return isRemovalConfirmed(state().config, removalReporters, leaderless.ticks, options.electionTicks);
  }

  /**
   * Returns the reason to halt now, if any. `disputedBy` is a peer that knows this member's id with another data
   * directory.
   */
  reason(disputedBy?: MemberId): Failure | undefined {
    const { options, raft, peers, requests, state, storeTasks, quarantine } = this.#parts;
    const reason =
      storeTasks.reasonToStop ??
      quarantine.reasonToStop ??
      reasonToStop(options, state(), raft, peers.handshaken, disputedBy);
    // A removed member stops only after its forwarded requests have completed. One of them may be the removal request
    // itself, whose client needs the response.
    return reason === removedFailure && requests.forwarded > 0 ? undefined : reason;
  }
}
