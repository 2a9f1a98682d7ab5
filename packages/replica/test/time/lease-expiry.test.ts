/**
 * Tests when the leader revokes expired leases. It must not do so right after its election, or right after it resumes
 * from a pause.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { LeaseId, StateMachine } from '@quorate/state-machine';
import type { ClusterTime } from '../../src/time/cluster-time.js';
import { Lessor } from '../../src/time/lease-expiry.js';

const OPTIONS = { tickMs: 10, heartbeatTicks: 1, electionTicks: 10 };
const ELECTION_MS = OPTIONS.electionTicks * OPTIONS.tickMs;

const leasesDue = (): readonly LeaseId[] => [1n];

/** A leader with one expired lease. The leader's proposals are never applied. */
class Leader {
  nowMs = 0;
  proposals = 0;
  readonly #lessor: Lessor;

  constructor() {
    const store = {
      nextLeaseDeadline: () => 0,
      timeMs: 0,
      leasesDue,
      keyLeasesDue: () => [],
      keyspace: { leases: { grants: 0 } },
      abandonedLeases: () => [],
    };
    this.#lessor = new Lessor(OPTIONS, {
      clock: { nowMs: () => this.nowMs },
      time: { nowMs: 0 } as ClusterTime,
      store: () => store as unknown as StateMachine,
      leaderTerm: () => 1,
      isBlockingRequests: () => false,
      hasPeers: () => true,
      propose: () => {
        this.proposals += 1;
        return false;
      },
    });
  }

  /** Advances the clock by `forMs`, and ticks the lessor once per tick interval. */
  run(forMs: number): void {
    for (const untilMs = this.nowMs + forMs; this.nowMs < untilMs; ) {
      this.nowMs += OPTIONS.tickMs;
      this.#lessor.tick();
    }
  }
}

test('[E31] a leader that was paused waits for an election timeout before expiring leases again', () => {
  const leader = new Leader();
  leader.run(ELECTION_MS);
  assert.equal(leader.proposals, 0, 'after its election');
  leader.run(2 * OPTIONS.tickMs);
  const before = leader.proposals;
  assert.ok(before > 0);
  leader.nowMs += 10 * ELECTION_MS;
  leader.run(ELECTION_MS);
  assert.equal(leader.proposals, before, 'renewals may be waiting');
  leader.run(2 * OPTIONS.tickMs);
  assert.ok(leader.proposals > before);
});
