/** Collects the counters and gauges of a running member. */

import type { FileDisk } from '@quorate/io/node';
import { type ExchangedSnapshots, LEASE_TTL_BUCKETS, type Replica } from '@quorate/replica';
import type { PeerStats, TcpNetworkStats } from '@quorate/transport/tcp';
import type { FileMetrics } from './interface/files.js';
import type { HistogramSnapshot, MemberMetrics, PeerMetrics, WorkMetrics } from './interface/metrics.js';
import type { MemberTimes } from './member-times.js';
import type { RoundTrips } from './round-trips.js';

export interface MetricsSources {
  readonly replica: Replica;
  readonly disk: FileDisk;
  readonly times: MemberTimes;
  readonly roundTrips: RoundTrips;
  readonly files: FileMetrics;
  /** Network statistics, or undefined if the member opens no port. */
  readonly network: TcpNetworkStats | undefined;
}

export function memberMetrics({ replica, disk, times, roundTrips, files, network }: MetricsSources): MemberMetrics {
  const { counters, raft, state, requests, reads, wal, snapshots, watches, turns } = replica;
  const { watchers, slowWatchers, pendingWatchers, eventsDelivered } = watches.stats;
  const peers = network?.peers ?? [];

  return {
    checks: { ...replica.checks.totals },
    leaderChanges: counters.leaderChanges,
    puts: counters.puts,
    deletes: counters.deletes,
    txns: counters.txns,
    compactions: counters.compactions,
    leasesGranted: counters.leasesGranted,
    leasesRenewed: counters.leasesRenewed,
    leasesRevoked: counters.leasesRevoked,
    leasesExpired: counters.leasesExpired,
    proposalsCommitted: raft.commit,
    proposalsApplied: state.appliedIndex,
    proposalsPending: requests.pending,
    proposalsFailed: requests.failedTotal,
    readIndexesFailed: reads.failedTotal,
    heartbeatSendFailures: peers.reduce((sum, peer) => sum + sendFailures(peer), 0),
    ranges: 0,
    watchers,
    slowWatchers,
    watchersPending: pendingWatchers,
    watchEventsDelivered: eventsDelivered,
    walBytesWritten: wal.bytesWritten,
    walWritesAwaited: disk.blockingWrites,
    snapshotsTaken: snapshots.takenTotal,
    ...times.snapshot(),
    slowTurns: turns.slowTotal,
    peerBytesSent: Object.fromEntries(peers.map((peer) => [peer.id, peer.sentBytes])),
    peerBytesReceived: Object.fromEntries(peers.map((peer) => [peer.id, peer.receivedBytes])),
    peerAcknowledgements: replica.acknowledgements,
    work: workMetrics(replica, times),
    files,
    peers: peers.map((peer) => peerMetrics(peer, roundTrips, snapshots.exchangedWith(peer.id))),
  };
}

function workMetrics({ counters, reads, state, snapshots, watches }: Replica, times: MemberTimes): WorkMetrics {
  return {
    ...times.work(),
    slowReadIndexes: reads.reissuedTotal,
    putBytes: counters.putBytes,
    leaseSeconds: leaseSeconds(counters.leaseDoublings, counters.leaseSeconds),
    learnersPromoted: counters.learnersPromoted,
    versionsFreed: state.store.freedVersions,
    openViews: state.store.viewCount,
    watchRevisionsPending: watches.pendingRevisions,
    isReceivingSnapshot: snapshots.isReceiving,
  };
}

function leaseSeconds(doublings: readonly number[], sum: number): HistogramSnapshot {
  let total = 0;
  const cumulative = doublings.map((count) => (total += count));
  return { bounds: Array.from({ length: LEASE_TTL_BUCKETS }, (_, i) => 2 ** i), cumulative, sum };
}

function peerMetrics(peer: PeerStats, roundTrips: RoundTrips, snapshots: ExchangedSnapshots): PeerMetrics {
  return {
    id: peer.id,
    isConnected: peer.connected,
    disconnects: peer.disconnects,
    sendFailures: sendFailures(peer),
    roundTripSeconds: roundTrips.of(peer.id),
    snapshotsSent: snapshots.sent,
    snapshotSendFailures: snapshots.sendFailures,
    snapshotsReceived: snapshots.received,
  };
}

function sendFailures({ dialFailures, droppedFrames }: PeerStats): number {
  return dialFailures + droppedFrames;
}
