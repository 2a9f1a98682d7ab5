/** The settings of a replica, converted to internal units. */

import type { PeerAddress } from '@quorate/io';
import type { MemberId, RaftConfig } from '@quorate/raft';
import type { VersionRange } from '@quorate/transport/wire';
import { ENTRY_BYTES_MIN, RESULT_HEAP_BYTES, type ReplicaLimits } from './limits.js';

/** How much history stays readable: see compaction/history.ts. */
export interface HistoryOptions {
  readonly historyMode: 'periodic' | 'revision' | 'off';
  readonly historyRetentionMs: number;
  readonly historyRetentionRevisions: number;
  readonly historyBytesMax: number;
}

/** Limits of the store's memory: see admission/quota.ts. */
export interface QuotaOptions {
  /** Limit of the store's memory in bytes. A negative value disables both this quota and the heap quota. */
  readonly quotaBytes: number;
  /**
   * Ceiling in bytes for raising the quota automatically. The quota is raised if the store is already too large when
   * this member starts or becomes the leader. Default: the quota is never raised.
   */
  readonly quotaGrownBytes?: number | undefined;
  /** Limit of the store's share of the JavaScript heap, in bytes. Default: none. */
  readonly heapQuotaBytes?: number | undefined;
  readonly heapQuotaGrownBytes?: number | undefined;
  /** Limit on the leases of each user who lacks the role root. Default: none. */
  readonly userLeasesMax?: number | undefined;
}

/** The limits that can change while a member runs. */
export type StoreLimits = QuotaOptions & Pick<HistoryOptions, 'historyBytesMax'>;

export interface ReplicaOptions extends HistoryOptions, QuotaOptions {
  readonly clusterId: number;
  readonly memberId: MemberId;
  readonly name: string;
  /** host:port at which other members reach this one. */
  readonly peerAddress: string;
  /**
   * True if peers connect over TLS; this member then publishes an https peer URL. If undefined, the URL keeps its
   * current scheme.
   */
  readonly isPeerSecure?: boolean | undefined;
  /** host:port of this member's HTTP interface; '' if it has none. */
  readonly clientAddress: string;
  /** URLs for clients; default: the URL of `clientAddress`. */
  readonly clientUrls?: readonly string[] | undefined;
  /**
   * The random id of this member's data directory (its instance id). Set this option only if the member id was assigned
   * before the first start, by a static member list or by `member add`.
   *
   * Several data directories could claim such a preassigned member id. The cluster accepts only the first data
   * directory that publishes its instance id.
   *
   * Setting this option has a second effect: the member does not replace its peer URLs in the member list with its own
   * address.
   */
  readonly directoryOfGivenId?: string | undefined;
  /** Random id of this member's data directory. A restored member publishes it (members/directory-ids.ts). */
  readonly instance?: string | undefined;
  /** Maximum number of learners that can be added by peer URL. Default: LEARNERS_MAX. */
  readonly learnersMax?: number | undefined;
  /** Peers from the join response, used until the log contains a member list. */
  readonly initialPeers: readonly PeerAddress[];
  readonly tickMs: number;
  readonly heartbeatTicks: number;
  readonly electionTicks: number;
  /** Request timeout in ticks. A timed-out request that may have been applied fails with "outcome unknown". */
  readonly requestTimeoutTicks: number;
  readonly reads: 'safe' | 'lease';
  readonly priority: number;
  /** Minimum log size in bytes that can trigger a snapshot. */
  readonly snapshotLogBytesMin: number;
  readonly snapshotBytesPerSecondMax: number;
  /** Milliseconds between comparisons of the members' states; 0 for none. Default: CHECK_INTERVAL_MS. */
  readonly checkIntervalMs?: number | undefined;
  /** Whether this member asks for a comparison after its start. */
  readonly checkAtStart?: boolean | undefined;
  /** Protocol versions that this member supports. Default: VERSIONS. */
  readonly versions?: VersionRange | undefined;
  /** Upper limit for the cluster version (see OpenOptions). Default: the highest of `versions`. */
  readonly clusterVersionMax?: number | undefined;
  /** Overrides of REPLICA_LIMITS, for simulations. */
  readonly limits?: Partial<ReplicaLimits>;
}

/** Derives the Raft options from the replica's options and limits. */
export function raftOptions(options: ReplicaOptions, limits: ReplicaLimits, random: RaftConfig['random']): RaftConfig {
  return {
    id: options.memberId,
    electionTicks: options.electionTicks,
    heartbeatTicks: options.heartbeatTicks,
    random,
    appendBytesMax: limits.appendBytesMax,
    inflightMessagesMax: limits.inflightMessagesMax,
    inflightBytesMax: limits.inflightBytesMax,
    uncommittedBytesMax: limits.uncommittedBytesMax,
    committedBytesPerReadyMax: limits.committedBytesPerTurnMax,
    entryBytesMin: ENTRY_BYTES_MIN,
    reads: options.reads,
    priority: options.priority,
  };
}

/** Maximum number of key-values in the response to one write, and of watch events in one revision. */
export function resultsMaxOf({ heapQuotaBytes = Number.MAX_SAFE_INTEGER }: QuotaOptions): number {
  return Math.ceil(heapQuotaBytes / RESULT_HEAP_BYTES);
}
