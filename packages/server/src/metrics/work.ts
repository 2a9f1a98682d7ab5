/**
 * Counts and durations of a member's internal work, under etcd's metric names. etcd's "commit" metrics describe its
 * backend database, which Quorate does not have. Here, a commit is the batch of entries applied in one iteration of the
 * member's main loop.
 */
import type { HistogramSnapshot, PeerMetrics, WorkMetrics } from '@quorate/member';
import { hexId, type MemberReading } from './member.js';
import type { MetricRow, Sample } from './scraped.js';

/**
 * Maps each log command to etcd's name for the request. `LeaseRenew` exists only in Quorate, because etcd does not
 * replicate renewals.
 */
const OPERATIONS: Readonly<Record<string, string>> = {
  put: 'Put',
  delete: 'DeleteRange',
  txn: 'Txn',
  compact: 'Compaction',
  'lease-grant': 'LeaseGrant',
  'lease-renew': 'LeaseRenew',
  'lease-revoke': 'LeaseRevoke',
  'lease-expire': 'LeaseExpire',
  alarm: 'Alarm',
};

export const WORK_ROWS: readonly MetricRow<WorkMetrics>[] = [
  ['etcd_server_slow_apply_total', 'counter', 'Commands that took over 0.1 s to apply.', (w) => w.slowApplies],
  [
    'etcd_server_slow_read_indexes_total',
    'counter',
    'Read index requests that were retried.',
    (w) => w.slowReadIndexes,
  ],
  ['etcd_server_learner_promote_successes', 'counter', 'Learners that became voters.', (w) => w.learnersPromoted],
  [
    'etcd_server_snapshot_apply_in_progress_total',
    'gauge',
    'Whether a snapshot is being received from the leader.',
    (w) => Number(w.isReceivingSnapshot),
  ],
  ['etcd_mvcc_db_open_read_transactions', 'gauge', 'Open read views of the store.', (w) => w.openViews],
  [
    'etcd_debugging_mvcc_pending_events_total',
    'gauge',
    'Revisions not yet delivered to watchers, summed over all watchers.',
    (w) => w.watchRevisionsPending,
  ],
  ['etcd_debugging_mvcc_total_put_size_in_bytes', 'gauge', 'Total bytes written by put operations.', (w) => w.putBytes],
  [
    'etcd_debugging_mvcc_db_compaction_keys_total',
    'counter',
    'Key versions freed by compaction.',
    (w) => w.versionsFreed,
  ],
  [
    'etcd_debugging_mvcc_db_compaction_last',
    'gauge',
    'Time of the last compaction, in seconds since 1970; 0 if there has been none since startup.',
    (w) => Math.floor((w.lastCompactionMs ?? 0) / 1000),
  ],
  [
    'etcd_disk_wal_write_duration_seconds',
    'histogram',
    'Latency of log writes, including the sync to disk.',
    (w) => w.walWriteSeconds,
  ],
  [
    'etcd_disk_backend_commit_duration_seconds',
    'histogram',
    "Time spent applying commands per iteration of the member's main loop.",
    (w) => w.batchSeconds,
  ],
  [
    'etcd_debugging_disk_backend_commit_write_duration_seconds',
    'histogram',
    'The same as etcd_disk_backend_commit_duration_seconds.',
    (w) => w.batchSeconds,
  ],
  ['etcd_debugging_lease_ttl_total', 'histogram', 'TTLs of granted leases.', (w) => w.leaseSeconds],
  [
    'etcd_debugging_snap_save_marshalling_duration_seconds',
    'histogram',
    'Time spent encoding local snapshots.',
    (w) => w.snapshotEncodeSeconds,
  ],
  [
    'etcd_debugging_snap_save_total_duration_seconds',
    'histogram',
    'Time spent taking local snapshots.',
    (w) => w.snapshotSeconds,
  ],
  [
    'etcd_snap_fsync_duration_seconds',
    'histogram',
    'Time spent syncing local snapshots to disk.',
    (w) => w.snapshotSyncSeconds,
  ],
  [
    'etcd_snap_db_fsync_duration_seconds',
    'histogram',
    'Time spent syncing snapshots received from the leader to disk.',
    (w) => w.receivedSyncSeconds,
  ],
  [
    'etcd_snap_db_save_total_duration_seconds',
    'histogram',
    'Time spent receiving snapshots from the leader.',
    (w) => w.receivedSeconds,
  ],
  [
    'etcd_debugging_server_watch_send_loop_watch_stream_duration_seconds',
    'histogram',
    'Time spent sending watch events for one batch of commands.',
    (w) => w.watchSeconds,
  ],
  [
    'etcd_debugging_server_watch_send_loop_watch_stream_duration_per_event_seconds',
    'histogram',
    'Time spent sending watch events for one batch of commands, divided by the number of events.',
    (w) => w.watchEventSeconds,
  ],
  [
    'etcd_debugging_mvcc_index_compaction_pause_duration_milliseconds',
    'histogram',
    'Duration of each pause to free memory after a compaction.',
    (w) => inMilliseconds(w.sweepSliceSeconds),
  ],
  [
    'etcd_debugging_mvcc_db_compaction_pause_duration_milliseconds',
    'histogram',
    'The same as etcd_debugging_mvcc_index_compaction_pause_duration_milliseconds.',
    (w) => inMilliseconds(withoutFirst(w.sweepSliceSeconds)),
  ],
  [
    'etcd_debugging_mvcc_db_compaction_total_duration_milliseconds',
    'histogram',
    'Total time spent freeing memory after a compaction.',
    (w) => inMilliseconds(w.sweepSeconds),
  ],
  [
    'etcd_server_apply_duration_seconds',
    'histogram',
    'Time spent applying commands, by operation.',
    ({ applied }) =>
      applied.flatMap(({ kind, isDone, seconds }) => {
        const op = OPERATIONS[kind];
        return op === undefined ? [] : [{ value: seconds, labels: { version: 'v3', op, success: String(isDone) } }];
      }),
    ['version', 'op', 'success'],
  ],
];

const perPeer =
  (read: (peer: PeerMetrics) => Sample['value'], label = 'To') =>
  ({ metrics: { peers = [] } }: MemberReading): readonly Sample[] =>
    peers.map((peer) => ({ value: read(peer), labels: { [label]: hexId(peer.id) } }));

const perConnection =
  (read: (peer: PeerMetrics) => number) =>
  ({ metrics: { peers = [] }, status }: MemberReading): readonly Sample[] =>
    peers.map((peer) => ({ value: read(peer), labels: { Local: hexId(status.id), Remote: hexId(peer.id) } }));

export const PEER_ROWS: readonly MetricRow<MemberReading>[] = [
  [
    'etcd_network_peer_round_trip_time_seconds',
    'histogram',
    'Round trip times to other members.',
    perPeer((peer) => peer.roundTripSeconds),
    ['To'],
  ],
  [
    'etcd_network_peer_sent_failures_total',
    'counter',
    'Messages that could not be sent and connections that failed, by member.',
    perPeer((peer) => peer.sendFailures),
    ['To'],
  ],
  [
    'etcd_network_snapshot_send_success',
    'counter',
    'Snapshots sent to each peer.',
    perPeer((peer) => peer.snapshotsSent),
    ['To'],
  ],
  [
    'etcd_network_snapshot_send_failures',
    'counter',
    'Snapshots that could not be sent, by member.',
    perPeer((peer) => peer.snapshotSendFailures),
    ['To'],
  ],
  [
    'etcd_network_snapshot_receive_success',
    'counter',
    'Snapshots received from each peer.',
    perPeer((peer) => peer.snapshotsReceived, 'From'),
    ['From'],
  ],
  [
    'etcd_network_active_peers',
    'gauge',
    'Whether another member is connected.',
    perConnection((peer) => Number(peer.isConnected)),
    ['Local', 'Remote'],
  ],
  [
    'etcd_network_disconnected_peers_total',
    'counter',
    'Lost connections to other members.',
    perConnection((peer) => peer.disconnects),
    ['Local', 'Remote'],
  ],
];

function inMilliseconds({ bounds, cumulative, sum }: HistogramSnapshot): HistogramSnapshot {
  return { bounds: bounds.map((bound) => Math.round(bound * 1e6) / 1000), cumulative, sum: sum * 1000 };
}

/** Drops the first bucket, to match the bounds of etcd's histogram. */
function withoutFirst({ bounds, cumulative, sum }: HistogramSnapshot): HistogramSnapshot {
  return { bounds: bounds.slice(1), cumulative: cumulative.slice(1), sum };
}
