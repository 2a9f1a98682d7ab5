/** The counts and durations that a member's metrics() returns. */
import type { CheckResult } from '@quorate/replica';
import type { FileMetrics } from './files.js';

export interface MemberMetrics {
  /**
   * Numbers of the comparisons of all members' states that this member has learned of, by result. Absent without Raft.
   */
  readonly checks?: Readonly<Record<CheckResult, number>>;
  readonly leaderChanges: number;
  readonly proposalsCommitted: number;
  readonly proposalsApplied: number;
  readonly proposalsPending: number;
  readonly proposalsFailed: number;
  readonly readIndexesFailed: number;
  readonly heartbeatSendFailures: number;
  readonly puts: number;
  readonly deletes: number;
  readonly ranges: number;
  readonly txns: number;
  /** Compactions applied since the start, both manual and automatic. */
  readonly compactions: number;
  readonly leasesGranted: number;
  /**
   * Number of lease renewals. Counts those that this member served without a log entry, and those that it committed to
   * the log as the leader.
   */
  readonly leasesRenewed: number;
  readonly leasesRevoked: number;
  readonly leasesExpired: number;
  /** Number of active watchers. */
  readonly watchers: number;
  /** Number of watchers that lag behind the store. */
  readonly slowWatchers: number;
  readonly watchersPending: number;
  readonly watchEventsDelivered: number;
  readonly walBytesWritten: number;
  /**
   * Number of times that the main thread wrote to the log synchronously. The `awaitDisk` option says when it does so.
   */
  readonly walWritesAwaited: number;
  readonly snapshotsTaken: number;
  /** Seconds per sync of the log. */
  readonly walSyncSeconds: HistogramSnapshot;
  /** Seconds per turn of the member's event loop. A long turn delays all other work. */
  readonly turnSeconds: HistogramSnapshot;
  /** Number of event loop turns that took longer than 50 ms. Each is also reported as a `slow-turn` trace event. */
  readonly slowTurns: number;
  readonly peerBytesSent: Readonly<Record<number, number>>;
  readonly peerBytesReceived: Readonly<Record<number, number>>;
  /**
   * Number of heartbeats and appends of this member that each peer has responded to. Undefined for a member that runs
   * without Raft.
   */
  readonly peerAcknowledgements?: Readonly<Record<number, number>> | undefined;
  /** Counts and durations of the member's work. Undefined for a member that runs without Raft. */
  readonly work?: WorkMetrics | undefined;
  /** The member's repairs and the checks of its files. Undefined for a member that runs without Raft. */
  readonly files?: FileMetrics | undefined;
  /** Peers that this member is connected to or is trying to reach. */
  readonly peers?: readonly PeerMetrics[] | undefined;
}

/** Counts and durations (in seconds) of the work that the member has done since it started. */
export interface WorkMetrics {
  /** Commands applied, by kind: `put`, `txn`, `lease-grant` and so on. */
  readonly applied: readonly AppliedMetrics[];
  /** Number of commands that took longer than 100 ms to apply. */
  readonly slowApplies: number;
  /** Seconds spent applying commands, per event loop turn. */
  readonly batchSeconds: HistogramSnapshot;
  /**
   * Seconds spent delivering events to watchers, per event loop turn. `watchEventSeconds` is the same time divided by
   * the number of events.
   */
  readonly watchSeconds: HistogramSnapshot;
  readonly watchEventSeconds: HistogramSnapshot;
  readonly walWriteSeconds: HistogramSnapshot;
  /** Number of read index requests that had to be retried. */
  readonly slowReadIndexes: number;
  /** Total size of all put commands, in bytes. */
  readonly putBytes: number;
  readonly leaseSeconds: HistogramSnapshot;
  readonly learnersPromoted: number;
  /** Number of old key versions that have been freed. */
  readonly versionsFreed: number;
  /** Time of the last compaction in milliseconds since 1970, or undefined if none has run since the member started. */
  readonly lastCompactionMs: number | undefined;
  /**
   * Seconds per step of the background sweep that frees memory after a compaction. `sweepSeconds` measures the whole
   * sweep.
   */
  readonly sweepSliceSeconds: HistogramSnapshot;
  readonly sweepSeconds: HistogramSnapshot;
  /** Number of point-in-time views of the store that are open for snapshots, backups or hashing. */
  readonly openViews: number;
  /** Total backlog of all slow watchers, in revisions that have yet to be delivered. */
  readonly watchRevisionsPending: number;
  /**
   * Seconds spent encoding a local snapshot. `snapshotSyncSeconds` measures the final disk sync, and `snapshotSeconds`
   * the whole snapshot.
   */
  readonly snapshotEncodeSeconds: HistogramSnapshot;
  readonly snapshotSyncSeconds: HistogramSnapshot;
  readonly snapshotSeconds: HistogramSnapshot;
  /**
   * Seconds spent on the final disk sync of a snapshot received from a leader. `receivedSeconds` measures the whole
   * transfer.
   */
  readonly receivedSyncSeconds: HistogramSnapshot;
  readonly receivedSeconds: HistogramSnapshot;
  readonly isReceivingSnapshot: boolean;
}

export interface AppliedMetrics {
  readonly kind: string;
  /** True for commands that succeeded, false for those that the store refused. */
  readonly isDone: boolean;
  readonly seconds: HistogramSnapshot;
}

export interface PeerMetrics {
  readonly id: number;
  readonly isConnected: boolean;
  /** Number of connections to this peer that were lost. */
  readonly disconnects: number;
  /** Number of dropped messages plus failed connection attempts. */
  readonly sendFailures: number;
  readonly roundTripSeconds: HistogramSnapshot;
  readonly snapshotsSent: number;
  readonly snapshotSendFailures: number;
  readonly snapshotsReceived: number;
}

export interface HistogramSnapshot {
  readonly bounds: readonly number[];
  /**
   * For each entry of `bounds`, the number of observations up to that bound. One extra element at the end holds the
   * total count.
   */
  readonly cumulative: readonly number[];
  readonly sum: number;
}
