/** The metrics of a cluster of three through failures and ordinary events, and the alerts that each must raise. */

/** One scrape, by series. A member with `up: 0` has no other series, and a member without `up` is no target. */
export type Scrape = Readonly<Record<string, number | undefined>>;

export interface Scenario {
  readonly name: string;
  /** The differences from healthy() at member 0, 1 or 2. Member 0 leads. */
  readonly change: (member: number, minute: number) => Scrape;
  /** All critical alerts, without the prefix `Quorate`. They still fire at the end, and so do the warnings. */
  readonly critical?: readonly string[];
  readonly warnings?: readonly string[];
  /** Warnings that have fired, and have cleared by the end. */
  readonly cleared?: readonly string[];
  /** Length of the scenario. Default: 30. */
  readonly minutes?: number;
  /** Whether the rules notice the failure only if their selector matches no other cluster. */
  readonly needsOwnRules?: boolean;
}

const FAILED = 'quorate_queue_jobs{queue="mail",state="failed"}';
const WAITING = 'quorate_queue_jobs{queue="mail",state="waiting"}';
const READY = 'quorate_queue_ready_jobs{queue="mail"}';
const UNATTENDED = 'quorate_queue_unattended_jobs{queue="mail"}';
const CLUSTER = 'quorate_cluster_info{cluster_id="1"}';
const SIZE = 'etcd_mvcc_db_total_size_in_bytes';
const ELECTIONS = 'etcd_server_leader_changes_seen_total';
const SYNCS = 'etcd_disk_wal_fsync_duration_seconds';
const ROUND_TRIPS = 'etcd_network_peer_round_trip_time_seconds';
const HTTP_ERRORS = 'quorate_http_requests_total{route="/key",code="503"}';
const GRPC_ERRORS = 'grpc_server_handled_total{grpc_type="unary",grpc_code="Unavailable"}';
const EXPIRY = 'quorate_tls_certificate_expiry_seconds{port="client"}';
const LIST_EXPIRY = 'quorate_tls_revocation_list_expiry_seconds{port="client"}';
const RELOADS = 'quorate_tls_reload_failures_total{port="client"}';
const REFUSALS = 'quorate_budget_refusals_total{resource="bytes"}';
const DIFFERENCES = 'quorate_checks_total{result="different"}';
/** A date in seconds. promtool's clock starts at 0. */
const LONG_AGO = -1_000_000;
const DOWN: Scrape = { up: 0 };
const GONE: Scrape = { up: undefined };

function histogram(name: string, fast: number, slow: number): Scrape {
  return {
    [`${name}_bucket{le="0.1"}`]: fast,
    [`${name}_bucket{le="1"}`]: fast + slow,
    [`${name}_bucket{le="+Inf"}`]: fast + slow,
  };
}

export function healthy(member: number, minute: number): Scrape {
  return {
    up: 1,
    process_start_time_seconds: LONG_AGO,
    etcd_server_has_leader: 1,
    etcd_server_is_leader: Number(member === 0),
    'etcd_network_known_peers{Remote="a"}': 1,
    'etcd_network_known_peers{Remote="b"}': 1,
    etcd_server_quota_backend_bytes: 1_000,
    quorate_raft_commit_index: 100 * minute,
    quorate_raft_last_index: 100 * minute + 5,
    quorate_second_cluster: 0,
    quorate_slow_requests_total: minute,
    quorate_disk_hang_seconds: 0,
    quorate_settings_reload_failed: 0,
    quorate_audit_lines_lost_total: 0,
    [LIST_EXPIRY]: 86_400,
    quorate_backup_pending_seconds: 1,
    quorate_backup_healthy: 1,
    quorate_backup_verified_timestamp_seconds: 60 * minute,
    quorate_check_last_equal_timestamp_seconds: 60 * minute,
    quorate_check_differing_members: 0,
    quorate_last_repair_timestamp_seconds: LONG_AGO,
    quorate_former_state: 0,
    quorate_damaged_files: 0,
    quorate_queues_omitted: 0,
    'quorate_queue_oldest_ready_seconds{queue="mail"}': 1,
    'quorate_budget_evictions_total{resource="bytes"}': 0,
    [CLUSTER]: 1,
    [SIZE]: 600,
    [ELECTIONS]: 9,
    [EXPIRY]: 90 * 86_400,
    ...Object.fromEntries(
      [FAILED, UNATTENDED, HTTP_ERRORS, GRPC_ERRORS, RELOADS, REFUSALS, DIFFERENCES].map((name) => [name, 0]),
    ),
    ...histogram(SYNCS, minute, 0),
    ...histogram(ROUND_TRIPS, minute, 0),
  };
}

function leaderless(minute: number): Scrape {
  return { etcd_server_has_leader: 0, etcd_server_is_leader: 0, quorate_backup_pending_seconds: 60 * minute };
}

/** Changes the last member alone. */
function atOne(change: (minute: number) => Scrape): Scenario['change'] {
  return (member, minute) => (member === 2 ? change(minute) : {});
}

/**
 * A rough restart: each member leads when it stops, is away for two minutes, and returns without a leader and with a
 * burst of errors.
 */
function rollingRestart(away: Scrape): Scenario['change'] {
  return (member, minute) => {
    const stops = [3, 6, 9];
    const start = 5 + 3 * member;
    const moves = stops.filter((stop) => stop <= minute + 1).length;
    const role = { etcd_server_is_leader: Number(moves % 3 === member) };
    if (minute < start - 2) return { ...role, [ELECTIONS]: 9 + moves };
    if (minute < start) return away;
    const restarted = {
      ...role,
      process_start_time_seconds: 60 * start,
      [ELECTIONS]: moves - member,
      [HTTP_ERRORS]: 900,
      [GRPC_ERRORS]: 900,
    };
    if (minute > start) return restarted;
    return {
      ...restarted,
      ...leaderless(0),
      [SIZE]: 0,
      [UNATTENDED]: 5,
      quorate_backup_healthy: 0,
      quorate_backup_verified_timestamp_seconds: LONG_AGO,
    };
  };
}

export const SCENARIOS: readonly Scenario[] = [
  { name: 'a rolling restart of machines', change: rollingRestart(DOWN) },
  { name: 'a rolling restart of pods', change: rollingRestart(GONE) },
  { name: 'a restart of all members at once', change: (_, minute) => (minute === 5 || minute === 6 ? GONE : {}) },

  { name: 'all members are down', change: () => DOWN, critical: ['ClusterDown'], warnings: ['MemberDown'] },
  {
    name: 'all pods are gone for a week',
    change: (_, minute) => (minute > 0 ? GONE : {}),
    critical: ['ClusterDown'],
    minutes: 7 * 24 * 60,
    needsOwnRules: true,
  },
  {
    name: 'all members crash soon after each election',
    change: (_, minute) => (minute % 4 ? DOWN : { process_start_time_seconds: 60 * minute }),
    warnings: ['MemberDown'],
  },
  {
    name: 'all members keep crashing',
    change: (_, minute) => (minute % 2 ? DOWN : leaderless(0)),
    critical: ['ClusterDown'],
  },
  {
    name: 'most members are down',
    change: (member, minute) => (member ? DOWN : leaderless(minute)),
    critical: ['NoLeader'],
    warnings: ['MemberDown'],
  },
  {
    name: 'most pods are gone',
    change: (member, minute) => (member ? GONE : leaderless(minute)),
    critical: ['NoLeader'],
    warnings: ['MemberLeftBehind'],
  },
  { name: 'a member is cut off', change: atOne(leaderless), critical: ['NoLeader'] },
  { name: 'Prometheus reaches only the leader', change: (member) => (member ? DOWN : {}), warnings: ['MemberDown'] },
  { name: 'a pod is gone', change: atOne(() => GONE), warnings: ['MemberLeftBehind'] },
  {
    name: 'the leader changes frequently',
    change: (_, minute) => ({ [ELECTIONS]: minute }),
    warnings: ['ManyElections'],
  },

  {
    name: 'a member bootstraps a second cluster',
    change: atOne(() => ({
      [CLUSTER]: undefined,
      'quorate_cluster_info{cluster_id="2"}': 1,
      etcd_server_is_leader: 1,
      quorate_second_cluster: 1,
    })),
    critical: ['TwoClusters', 'TwoLeaders', 'MeetsSecondCluster'],
  },
  {
    name: 'a member is forced into a new cluster while the others run',
    change: atOne(() => ({ etcd_server_is_leader: 1, quorate_second_cluster: 1 })),
    critical: ['TwoLeaders', 'MeetsSecondCluster'],
  },
  {
    name: 'the second cluster is not scraped',
    change: atOne(() => ({ quorate_second_cluster: 1 })),
    critical: ['MeetsSecondCluster'],
  },

  {
    name: 'the store is full',
    change: () => ({ [SIZE]: 999, 'etcd_debugging_server_alarms{alarm_type="NOSPACE"}': 1 }),
    critical: ['QuotaFull'],
    warnings: ['NearlyFull'],
  },
  {
    name: 'the store grows fast',
    change: (_, minute) => ({ [SIZE]: 400 + 2 * minute }),
    warnings: ['NearlyFull'],
    minutes: 120,
  },
  { name: 'the store grows slowly', change: (_, minute) => ({ [SIZE]: 500 + minute }), minutes: 120 },
  { name: 'the store has no quota', change: () => ({ etcd_server_quota_backend_bytes: 0 }), minutes: 120 },

  {
    name: "the leader's link drops large packets",
    change: (member, minute) => ({ quorate_raft_commit_index: 0, quorate_raft_last_index: member === 0 ? minute : 0 }),
    critical: ['NoWriteCommits'],
  },
  { name: 'nobody writes', change: () => ({ quorate_raft_commit_index: 7, quorate_raft_last_index: 7 }) },
  { name: 'a follower is stuck', change: atOne(() => ({ quorate_raft_commit_index: 0 })) },

  { name: 'a disk hangs', change: atOne(() => ({ quorate_disk_hang_seconds: 20 })), critical: ['DiskHangs'] },
  { name: 'a disk is slow', change: atOne((minute) => histogram(SYNCS, 0, minute)), warnings: ['SlowDisk'] },
  { name: 'a link is slow', change: atOne((minute) => histogram(ROUND_TRIPS, 0, minute)), warnings: ['SlowNetwork'] },
  {
    name: 'requests are slow',
    change: atOne((minute) => ({ quorate_slow_requests_total: 90 * minute })),
    warnings: ['SlowRequests'],
  },
  { name: 'HTTP fails', change: atOne((minute) => ({ [HTTP_ERRORS]: 90 * minute })), warnings: ['ServerErrors'] },
  { name: 'gRPC fails', change: atOne((minute) => ({ [GRPC_ERRORS]: 90 * minute })), warnings: ['ServerErrors'] },
  { name: 'a member sheds load', change: atOne((minute) => ({ [REFUSALS]: minute })), warnings: ['BudgetFull'] },

  {
    name: 'a certificate is close to expiry',
    change: atOne(() => ({ [EXPIRY]: 86_400 })),
    warnings: ['CertificateExpires'],
    minutes: 120,
  },
  {
    name: 'a new certificate is invalid',
    change: atOne((minute) => ({ [RELOADS]: Number(minute > 3) })),
    warnings: ['CertificateRefused'],
  },
  {
    name: 'a revocation list is overdue',
    change: atOne(() => ({ [LIST_EXPIRY]: -60 })),
    warnings: ['RevocationListOverdue'],
  },
  {
    name: 'the audit log loses lines',
    change: atOne((minute) => ({ quorate_audit_lines_lost_total: Number(minute > 3) })),
    warnings: ['AuditLinesLost'],
  },
  {
    name: 'new settings are invalid',
    change: atOne(() => ({ quorate_settings_reload_failed: 1 })),
    warnings: ['SettingsRefused'],
  },

  {
    name: 'the bucket fails',
    change: (_, minute) => ({ quorate_backup_pending_seconds: 60 * minute, quorate_backup_healthy: 0 }),
    critical: ['BackupBehind'],
    warnings: ['BackupFailing'],
  },
  {
    name: 'restore rehearsals have stopped',
    change: () => ({ quorate_backup_verified_timestamp_seconds: 0 }),
    warnings: ['BackupNotVerified'],
    minutes: 60 * 60,
  },
  {
    name: 'no consistency check has ever run',
    change: () => ({ quorate_check_last_equal_timestamp_seconds: undefined }),
    warnings: ['NotChecked'],
    minutes: 5 * 60,
  },
  {
    name: "a member's state diverges",
    change: () => ({ quorate_check_differing_members: 1 }),
    critical: ['MemberDiffers'],
  },
  {
    name: 'a member is repaired between two scrapes',
    change: atOne((minute) => (minute > 3 ? { [DIFFERENCES]: 1, quorate_last_repair_timestamp_seconds: 200 } : {})),
    critical: ['MemberDiffers'],
    warnings: ['MemberRepaired'],
  },
  {
    name: "a snapshot contradicts a member's state",
    change: atOne(() => ({ quorate_former_state: 1 })),
    critical: ['FormerState'],
  },
  { name: 'a file stays damaged', change: atOne(() => ({ quorate_damaged_files: 1 })), warnings: ['DamagedFiles'] },

  { name: 'a queue has no worker', change: () => ({ [UNATTENDED]: 7 }), critical: ['QueueHasNoWorker'] },
  {
    name: 'a queue has too few workers',
    change: () => ({ 'quorate_queue_oldest_ready_seconds{queue="mail"}': 1_000 }),
    warnings: ['QueueBehind'],
  },
  {
    name: 'a queue has too few workers for its groups',
    change: (_, minute) => ({ [WAITING]: 1_000, [READY]: minute % 20 === 0 ? 0 : 5 }),
    warnings: ['QueueGroupsBehind'],
    minutes: 60,
  },
  { name: 'a busy queue always has a few new jobs', change: () => ({ [WAITING]: 20, [READY]: 5 }), minutes: 60 },
  {
    name: 'the totals of all queues include a paused queue and a busy one',
    change: () => ({
      'quorate_queue_jobs{state="waiting"}': 1_000,
      quorate_queue_ready_jobs: 5,
      quorate_queue_paused: 1,
    }),
    minutes: 60,
  },
  { name: 'a group is postponed', change: () => ({ [WAITING]: 1_000, [READY]: 0 }), minutes: 60 },
  {
    name: 'there are too many queues to report',
    change: () => ({ quorate_queues_omitted: 1 }),
    warnings: ['QueuesOmitted'],
  },
  {
    name: 'a job fails in an old queue',
    change: (_, minute) => ({ [FAILED]: Number(minute > 90) }),
    warnings: ['QueueHasDeadLetters'],
    minutes: 120,
  },
  {
    name: 'a job fails before the first scrape of its queue',
    change: (_, minute) => ({ [FAILED]: minute > 5 ? 1 : undefined }),
    warnings: ['QueueHasDeadLetters'],
  },
  {
    name: 'failed jobs are retried',
    change: (_, minute) => ({ [FAILED]: Number(minute > 5 && minute < 29) }),
    cleared: ['QueueHasDeadLetters'],
  },
  {
    name: 'a member catches up with old dead letters',
    change: (member, minute) => ({ [FAILED]: member === 2 && minute === 100 ? 0 : 5 }),
    cleared: ['QueueHasDeadLetters'],
    minutes: 120,
  },
];
