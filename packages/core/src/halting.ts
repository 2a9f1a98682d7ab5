/** Decides from the state of a member's components whether the member must halt. */
import type { MemberId } from '@quorate/raft';
import type { Quarantine } from './checks/quarantine.js';
import type { Failure } from './common/failure.js';
import { isGivenUp, reasonToStop, removed } from './stop-conditions.js';
import type { StoreDuties } from './store-tasks.js';
import type { Leaderless } from './timing/leaderless.js';
import type { Parts } from './wiring.js';

interface HaltingParts extends Pick<Parts, 'options' | 'raft' | 'peers' | 'requests' | 'state'> {
  readonly storeDuties: StoreDuties;
  readonly quarantine: Quarantine;
  readonly leaderless: Leaderless;
}

export class Halting {
  readonly #parts: HaltingParts;

  constructor(parts: HaltingParts) {
    this.#parts = parts;
  }

  /** Whether the member must believe the peers that report its removal. */
  get isGivenUp(): boolean {
    const { options, raft, peers, state, leaderless } = this.#parts;
    const { removalReporters } = peers;
    // Even if peers report that this member was removed, keep running while a configuration change is unapplied. That change may add voters
    // that cannot reach a quorum without this member.
    if (removalReporters.size === 0 || raft.core.hasUnappliedConfig) return false;
    return isGivenUp(state().config, removalReporters, leaderless.ticks, options.electionTicks);
  }

  /** Returns the reason to halt now, if any. `disputedBy` is a peer that knows this member's id with another data directory. */
  reason(disputedBy?: MemberId): Failure | undefined {
    const { options, raft, peers, requests, state, storeDuties, quarantine } = this.#parts;
    const reason =
      storeDuties.reasonToStop ??
      quarantine.reasonToStop ??
      reasonToStop(options, state(), raft, peers.met, disputedBy);
    // A removed member stops only after its forwarded requests have completed. One of them may be the removal request itself, whose client
    // needs the response.
    return reason === removed && requests.forwarded > 0 ? undefined : reason;
  }
}
