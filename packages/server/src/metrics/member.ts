/**
 * Metrics of a member under etcd's names and types, so that dashboards and alerts for etcd work [E47]. Where etcd has
 * no such metric, the name begins with `quorate_`.
 */
import type { MemberMetrics, MemberStatus } from '@quorate/member';
import type { HealthChecks } from '../http-api/health.js';
import type { MetricRow, Sample } from './scraped.js';

export interface MemberReading {
  readonly metrics: MemberMetrics;
  readonly status: MemberStatus;
}

/**
 * The table of member metrics. Each metric has the type that etcd gives it. This holds even for values that only count
 * up but that etcd declares as gauges.
 */
export const MEMBER_ROWS: readonly MetricRow<MemberReading>[] = [
  ['etcd_server_has_leader', 'gauge', 'Whether a leader is known.', ({ status: s }) => Number(s.leaderId !== 0)],
  [
    'etcd_server_is_leader',
    'gauge',
    'Whether this member is the leader.',
    ({ status: s }) => Number(s.role === 'leader'),
  ],
  [
    'etcd_server_is_learner',
    'gauge',
    'Whether this member is a learner.',
    ({ status: s }) => Number(s.role === 'learner'),
  ],
  ['etcd_server_leader_changes_seen_total', 'counter', 'Leader changes seen.', ({ metrics: m }) => m.leaderChanges],
  ['etcd_server_proposals_committed_total', 'gauge', 'Proposals committed.', ({ metrics: m }) => m.proposalsCommitted],
  ['etcd_server_proposals_applied_total', 'gauge', 'Proposals applied.', ({ metrics: m }) => m.proposalsApplied],
  [
    'etcd_server_proposals_pending',
    'gauge',
    'Proposals waiting to be committed.',
    ({ metrics: m }) => m.proposalsPending,
  ],
  ['etcd_server_proposals_failed_total', 'counter', 'Proposals that failed.', ({ metrics: m }) => m.proposalsFailed],
  [
    'etcd_server_read_indexes_failed_total',
    'counter',
    'Failed read index requests.',
    ({ metrics: m }) => m.readIndexesFailed,
  ],
  [
    'etcd_server_heartbeat_send_failures_total',
    'counter',
    'Heartbeats that a leader failed to send in time.',
    ({ metrics: m }) => m.heartbeatSendFailures,
  ],
  ['etcd_disk_wal_write_bytes_total', 'gauge', 'Bytes written to the log.', ({ metrics: m }) => m.walBytesWritten],
  [
    'quorate_wal_writes_awaited_total',
    'counter',
    'Log writes performed on the main thread; see QUORATE_AWAIT_DISK.',
    ({ metrics: m }) => m.walWritesAwaited,
  ],
  ['etcd_mvcc_put_total', 'counter', 'Puts applied.', ({ metrics: m }) => m.puts],
  ['etcd_mvcc_delete_total', 'counter', 'Deletes applied.', ({ metrics: m }) => m.deletes],
  ['etcd_mvcc_range_total', 'counter', 'Ranges and gets served.', ({ metrics: m }) => m.ranges],
  ['etcd_mvcc_txn_total', 'counter', 'Transactions applied.', ({ metrics: m }) => m.txns],
  ['etcd_mvcc_db_total_size_in_bytes', 'gauge', 'Estimated memory used by the store.', ({ status: s }) => s.storeBytes],
  [
    'etcd_mvcc_db_total_size_in_use_in_bytes',
    'gauge',
    'The same as etcd_mvcc_db_total_size_in_bytes, because the store has no unused space to defragment.',
    ({ status: s }) => s.storeBytes,
  ],
  ['quorate_history_size_bytes', 'gauge', 'Memory used only by old revisions.', ({ status: s }) => s.historyBytes],
  [
    'etcd_server_quota_backend_bytes',
    'gauge',
    'Memory quota of the store; 0 means no limit.',
    ({ status: s }) => Math.max(0, s.quotaBytes),
  ],
  ['etcd_debugging_mvcc_watcher_total', 'gauge', 'Watchers.', ({ metrics: m }) => m.watchers],
  [
    'etcd_debugging_mvcc_slow_watcher_total',
    'gauge',
    'Watchers that have not yet received the latest events.',
    ({ metrics: m }) => m.slowWatchers,
  ],
  [
    'etcd_debugging_mvcc_events_total',
    'counter',
    'Events sent to watchers.',
    ({ metrics: m }) => m.watchEventsDelivered,
  ],
  ['etcd_debugging_lease_granted_total', 'counter', 'Leases granted.', ({ metrics: m }) => m.leasesGranted],
  [
    'etcd_debugging_lease_renewed_total',
    'counter',
    'Lease renewals; each renewal is counted by only one member.',
    ({ metrics: m }) => m.leasesRenewed,
  ],
  ['etcd_debugging_lease_revoked_total', 'counter', 'Leases revoked.', ({ metrics: m }) => m.leasesRevoked],
  ['etcd_debugging_server_lease_expired_total', 'counter', 'Leases expired.', ({ metrics: m }) => m.leasesExpired],
  ['quorate_leases', 'gauge', 'Leases.', ({ status: s }) => s.leases],
  ['quorate_compactions_total', 'counter', 'Compactions applied.', ({ metrics: m }) => m.compactions],
  ['etcd_debugging_mvcc_keys_total', 'gauge', 'Keys in the store.', ({ status: s }) => s.keys],
  ['etcd_debugging_mvcc_current_revision', 'gauge', 'Current revision of the store.', ({ status: s }) => s.revision],
  [
    'etcd_debugging_mvcc_compact_revision',
    'gauge',
    'Revision of the last compaction.',
    ({ status: s }) => s.compactRevision,
  ],
  ['quorate_raft_term', 'gauge', 'Current Raft term.', ({ status: s }) => s.term],
  ['quorate_raft_first_index', 'gauge', 'First index in the log.', ({ status: s }) => s.firstIndex],
  ['quorate_raft_last_index', 'gauge', 'Last index in the log.', ({ status: s }) => s.lastIndex],
  [
    'quorate_raft_persisted_index',
    'gauge',
    'Last log index persisted on this member.',
    ({ status: s }) => s.persistedIndex,
  ],
  ['quorate_raft_commit_index', 'gauge', 'Last index known to be committed.', ({ status: s }) => s.commitIndex],
  ['quorate_raft_applied_index', 'gauge', 'Last index applied to the store.', ({ status: s }) => s.appliedIndex],
  ['quorate_log_size_bytes', 'gauge', 'Size of the log on disk, in bytes.', ({ status: s }) => s.logBytes],
  ['quorate_snapshot_index', 'gauge', 'Index of the last snapshot.', ({ status: s }) => s.snapshotIndex],
  ['quorate_snapshots_taken_total', 'counter', 'Snapshots taken.', ({ metrics: m }) => m.snapshotsTaken],
  [
    'quorate_slow_turns_total',
    'counter',
    "Slow iterations of the member's main loop; each one is logged.",
    ({ metrics: m }) => m.slowTurns,
  ],
  [
    'etcd_disk_wal_fsync_duration_seconds',
    'histogram',
    'Latency of syncing the log to disk.',
    ({ metrics: m }) => m.walSyncSeconds,
  ],
  [
    'quorate_turn_duration_seconds',
    'histogram',
    "Duration of the member's main loop iterations and timer ticks, which block all other work.",
    ({ metrics: m }) => m.turnSeconds,
  ],
  [
    'etcd_network_peer_sent_bytes_total',
    'counter',
    'Bytes sent to each peer.',
    ({ metrics: m }) => perMember('To', m.peerBytesSent),
    ['To'],
  ],
  [
    'etcd_network_peer_received_bytes_total',
    'counter',
    'Bytes received from each peer.',
    ({ metrics: m }) => perMember('From', m.peerBytesReceived),
    ['From'],
  ],
  [
    'etcd_network_known_peers',
    'gauge',
    'Other members of the cluster.',
    ({ status: { id, members } }) =>
      members
        .filter((one) => one.id !== id)
        .map((one) => ({ value: 1, labels: { Local: hexId(id), Remote: hexId(one.id) } })),
    ['Local', 'Remote'],
  ],
  [
    'etcd_debugging_server_alarms',
    'gauge',
    'Active alarms.',
    ({ status }) =>
      status.alarms.map(({ member, alarm }) => ({
        value: 1,
        labels: { server_id: hexId(member), alarm_type: alarm === 'no-space' ? 'NOSPACE' : 'CORRUPT' },
      })),
    ['server_id', 'alarm_type'],
  ],
  [
    'etcd_server_id',
    'gauge',
    'ID of this member, in hexadecimal, as a label.',
    ({ status }) => [{ value: 1, labels: { server_id: hexId(status.id) } }],
    ['server_id'],
  ],
  [
    'quorate_raft_match_index',
    'gauge',
    'Last log index known to be persisted on each member. Reported by the leader.',
    ({ status }) => perMember('member', status.matchIndex),
    ['member'],
  ],
];

function perMember(label: string, values: Readonly<Record<number, number>>): readonly Sample[] {
  return Object.entries(values).map(([id, value]) => ({ value, labels: { [label]: hexId(Number(id)) } }));
}

export function hexId(id: number): string {
  return id.toString(16);
}

export const HEALTH_ROWS: readonly MetricRow<HealthChecks>[] = [
  ['etcd_server_health_success', 'counter', 'Healthy responses to /health.', ({ counts }) => counts.successes],
  ['etcd_server_health_failures', 'counter', 'Unhealthy responses to /health.', ({ counts }) => counts.failures],
  [
    'etcd_server_healthcheck',
    'gauge',
    'Whether the last health check of this type succeeded.',
    ({ checks }) =>
      checks
        .filter(({ successes, failures }) => successes + failures > 0)
        .map(({ type, name, hasSucceeded }) => ({ value: Number(hasSucceeded), labels: { type, name } })),
    ['type', 'name'],
  ],
  [
    'etcd_server_healthchecks_total',
    'counter',
    'Checks of /livez and /readyz, by outcome.',
    ({ checks }) =>
      checks.flatMap(({ type, name, successes, failures }) => [
        { value: successes, labels: { type, name, status: 'success' } },
        { value: failures, labels: { type, name, status: 'error' } },
      ]),
    ['type', 'name', 'status'],
  ],
];
