/** Options of simulated members. */

import type { ReplicaOptions } from '@quorate/replica';
import type { Identity } from '@quorate/wal';
import type { Scenario } from './scenario.js';

/** How long members keep old revisions. The value is short, so that history expires during a run. */
const HISTORY_RETENTION_MS = 5_000;

/**
 * Election timeouts between comparisons of the members' states. Each run has several, and none may find a difference.
 */
const HASH_CHECK_ELECTIONS = 8;

type FixedOptionName =
  | 'clientAddress'
  | 'priority'
  | 'historyMode'
  | 'historyRetentionMs'
  | 'historyRetentionRevisions';

/** Options that are the same in every scenario. */
const MEMBER_OPTIONS: Pick<ReplicaOptions, FixedOptionName> = {
  clientAddress: '',
  priority: 100,
  historyMode: 'periodic',
  historyRetentionMs: HISTORY_RETENTION_MS,
  historyRetentionRevisions: 0,
};

export interface SimulatedPeerOptions extends Pick<ReplicaOptions, 'initialPeers' | 'peerAddress' | 'versions'> {
  /**
   * True if the member's id comes from the initial member list. Such an id is older than the member's data directory.
   */
  readonly isIdGiven: boolean;
}

export function replicaOptions(scenario: Scenario, identity: Identity, peering: SimulatedPeerOptions): ReplicaOptions {
  const { isIdGiven, ...addresses } = peering;
  // No storage quota by default: only the scenarios of test/runs/swarm/memory-run.ts set one.
  return {
    quotaBytes: -1,
    checkIntervalMs: HASH_CHECK_ELECTIONS * scenario.electionTicks * scenario.tickMs,
    ...scenario,
    ...MEMBER_OPTIONS,
    reads: scenario.isLeaseAlone === true && identity.name === 'n1' ? 'lease' : scenario.reads,
    ...identity,
    ...addresses,
    directoryOfGivenId: isIdGiven ? identity.instance : undefined,
  };
}
