# The labels `namespace` and `job` identify a cluster, so every aggregation keeps them. The chart and the manual replace the job's
# selector as text, so every metric spells it the same way.
groups:
  - name: quorate
    rules:
      - alert: QuorateNoLeader
        expr: etcd_server_has_leader{job="quorate"} == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has no leader: nothing can be written through it"
          description: Most members are down, or this member cannot reach them. Start them again with their volumes, or repair the network. See docs/operating/alerts.md#members-are-down.
      # This rule covers each outage that QuorateNoLeader misses: members that are all down, are no longer targets, or crash before an election.
      # A reported leader proves a majority. A count of `up` would not, because it includes learners and misses deleted pods.
      - alert: QuorateClusterDown
        expr: |-
          (group by (namespace, job) (up{job="quorate"}) or absent(up{job="quorate"}))
          unless on (namespace, job) etcd_server_has_leader{job="quorate"} == 1
          unless on (namespace, job) ALERTS{job="quorate",alertname="QuorateNoLeader",alertstate="firing"}
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: The members of {{ $labels.job }} are down, or Prometheus cannot reach them
          description: No member reports a leader. Start the members again with their volumes. See docs/operating/alerts.md#members-are-down.
      # This rule uses only the indexes, so it also covers a leader whose release does not report the stall itself.
      # It needs two scrapes within two minutes, because a single sample of a busy leader looks like a stall.
      - alert: QuorateNoWriteCommits
        expr: |-
          quorate_raft_last_index{job="quorate"} > quorate_raft_commit_index{job="quorate"}
          and changes(quorate_raft_commit_index{job="quorate"}[2m]) == 0
          and count_over_time(quorate_raft_commit_index{job="quorate"}[2m]) > 1
          and etcd_server_is_leader{job="quorate"} == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} leads, but cannot commit any write"
          description: The leader's log and `quorate status` name the members that lack the next entry. If their disks work, check the MTU between the members. If the leader's link is at fault, stopping the leader lets a majority of others go on. See docs/operating/alerts.md#no-write-commits.
      # The next three alerts overlap. None suppresses another, because a receiver may get only one of them by its name.
      - alert: QuorateTwoClusters
        expr: count by (namespace, job) (count by (namespace, job, cluster_id) (quorate_cluster_info{job="quorate"})) > 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The members belong to {{ $value }} different clusters
          description: Clients see different data. Stop the writers, save a backup of each cluster, and start the members of the wrong one with empty data directories. See docs/operating/emergencies/second-cluster.md.
      - alert: QuorateTwoLeaders
        expr: sum by (namespace, job) (etcd_server_is_leader{job="quorate"}) > 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} members lead at the same time"
          description: The cluster has split, for example after --force-new-cluster. Stop the writers, save a backup of each part, and start the members of the wrong one with empty data directories. See docs/operating/emergencies/second-cluster.md.
      - alert: QuorateMeetsSecondCluster
        expr: quorate_second_cluster{job="quorate"} == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} meets a second cluster where it expects its own"
          description: The member's log names the other cluster, which may be one that nobody monitors. Stop its members. See docs/operating/emergencies/second-cluster.md.
      - alert: QuorateMemberDown
        expr: up{job="quorate"} == 0 or changes(process_start_time_seconds{job="quorate"}[30m]) > 3
        for: 3m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} does not respond, or keeps restarting"
          description: One more failure may stop all writes. See docs/operating/alerts.md#members-are-down.
      - alert: QuorateMemberLeftBehind
        expr: max by (namespace, job) (count by (namespace, job, instance) (etcd_network_known_peers{job="quorate"})) + 1 > count by (namespace, job) (up{job="quorate"})
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The cluster lists more members than are running
          description: A missing member still counts towards the majority. Find it with `quorate status`. If its pod is Pending, `kubectl describe pod` says why. Use `quorate member remove` only if the member is gone for good. See docs/operating/membership.md#remove-a-member.
      # A rolling restart may move the leadership once for each member, so each restarted member raises the threshold by one.
      - alert: QuorateManyElections
        expr: |-
          increase(etcd_server_leader_changes_seen_total{job="quorate"}[15m])
          >= on (namespace, job) group_left ()
          (4 + sum by (namespace, job) (time() - process_start_time_seconds{job="quorate"} < bool 20 * 60))
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has seen {{ $value | humanize }} leaders within 15 minutes"
          description: Members lose contact with each other. Look at their disks, their CPUs and the network between them. See docs/operating/monitoring.md#slow-disks-and-distant-members.
      - alert: QuorateSlowDisk
        expr: histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket{job="quorate"}[5m])) > 0.25
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} takes {{ $value | humanizeDuration }} to make writes durable"
          description: Members wait half a second for each other before they elect another leader. Use a faster disk, or raise QUORATE_ELECTION_TIMEOUT. See docs/operating/monitoring.md#slow-disks-and-distant-members.
      - alert: QuorateSlowNetwork
        expr: max by (namespace, job, instance) (histogram_quantile(0.9, rate(etcd_network_peer_round_trip_time_seconds_bucket{job="quorate"}[5m]))) > 0.25
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Round trips from {{ $labels.instance }} to another member take {{ $value | humanizeDuration }}"
          description: Writes are slow, and leaders may step down. Check the network, or raise QUORATE_ELECTION_TIMEOUT. See docs/operating/monitoring.md#slow-disks-and-distant-members.
      - alert: QuorateSlowRequests
        expr: rate(quorate_slow_requests_total{job="quorate"}[5m]) > 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize }} slow requests a second"
          description: The member's log says what each request waited for. See docs/operating/monitoring.md#slow-requests.
      - alert: QuorateQuotaFull
        expr: max by (namespace, job) (etcd_debugging_server_alarms{job="quorate",alarm_type="NOSPACE"}) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The store is full, and refuses writes that add data
          description: Delete keys and compact the history, or raise QUORATE_QUOTA. A restart does not help. See docs/operating/emergencies/full-quota.md.
      # The second condition warns earlier if four more hours like the last would fill the store. predict_linear() would mistake a
      # new member's first minutes for a trend.
      - alert: QuorateNearlyFull
        expr: |-
          etcd_mvcc_db_total_size_in_bytes{job="quorate"} / (etcd_server_quota_backend_bytes{job="quorate"} > 0) > 0.85
          or (
            etcd_mvcc_db_total_size_in_bytes{job="quorate"} / (etcd_server_quota_backend_bytes{job="quorate"} > 0) > 0.5
            and etcd_mvcc_db_total_size_in_bytes{job="quorate"}
              + 4 * (etcd_mvcc_db_total_size_in_bytes{job="quorate"} - etcd_mvcc_db_total_size_in_bytes{job="quorate"} offset 1h)
              > etcd_server_quota_backend_bytes{job="quorate"}
          )
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has used {{ $value | humanizePercentage }} of its quota"
          description: At 100 %, writes that add data are refused. Compact the history, delete keys, or raise the memory limit and QUORATE_QUOTA. See docs/operating/emergencies/full-quota.md.
      - alert: QuorateServerErrors
        expr: |-
          sum by (namespace, job, instance) (rate(quorate_http_requests_total{job="quorate",route!="/readyz",code=~"5.."}[5m])) > 1
          or sum by (namespace, job, instance) (rate(grpc_server_handled_total{job="quorate",grpc_type="unary",grpc_code=~"Internal|Unavailable|DataLoss"}[5m])) > 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} fails {{ $value | humanize }} requests a second with a server error"
          description: The member's log has the reason. See docs/operating/emergencies/README.md.
      - alert: QuorateCertificateExpires
        expr: quorate_tls_certificate_expiry_seconds{job="quorate"} < 14 * 86400
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "A certificate or a CA of {{ $labels.instance }} for {{ $labels.port }} expires in {{ $value | humanizeDuration }}"
          description: After that, nobody can connect to this member. The member's log names the file. Replace it; members read it without a restart. See docs/operating/security.md#renewal.
      - alert: QuorateCertificateRefused
        expr: increase(quorate_tls_reload_failures_total{job="quorate"}[1h]) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot use its new certificate for {{ $labels.port }}"
          description: The old one stays in use. The member's log has the reason. See docs/operating/security.md#renewal.
      - alert: QuorateRevocationListOverdue
        expr: quorate_tls_revocation_list_expiry_seconds{job="quorate"} < 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The revocation list of {{ $labels.instance }} for {{ $labels.port }} is overdue"
          description: The list may lack later revocations. Give the member a new one. See docs/operating/security.md#revocation.
      - alert: QuorateAuditLinesLost
        expr: increase(quorate_audit_lines_lost_total{job="quorate"}[1h]) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has dropped lines of its audit log"
          description: The disk of the audit log is full or too slow. See docs/operating/users.md#audit-log.
      - alert: QuorateDiskHangs
        expr: quorate_disk_hang_seconds{job="quorate"} > 0
        labels:
          severity: critical
        annotations:
          summary: "The disk of {{ $labels.instance }} has not responded for {{ $value | humanizeDuration }}"
          description: The member stores nothing, so one more failure may stop all writes. Its log names the operation. Check the volume, or replace it. See docs/operating/monitoring.md#a-disk-that-hangs.
      - alert: QuorateSettingsRefused
        expr: quorate_settings_reload_failed{job="quorate"} == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot use its changed settings"
          description: The old ones stay in use, but the member's next start would fail. Its log has the reason. See docs/operating/changing-settings.md#the-outcome.
      # A cluster without writes uploads nothing, so the age of the oldest waiting write stands for the age of the last upload.
      # A member without a leader hears of no uploads, and has raised QuorateNoLeader already.
      - alert: QuorateBackupBehind
        expr: max by (namespace, job) (quorate_backup_pending_seconds{job="quorate"} and max_over_time(etcd_server_has_leader{job="quorate"}[2m]) == 1) > 5 * 60
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The writes of the last {{ $value | humanizeDuration }} are in no backup"
          description: These writes are lost if all members are. `quorate status` gives the reason. See docs/operating/alerts.md#the-backup-fails.
      - alert: QuorateBackupFailing
        expr: min by (namespace, job) (quorate_backup_healthy{job="quorate"}) == 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The continuous backup fails, or has never begun
          description: "`quorate status` gives the reason. See docs/operating/alerts.md#the-backup-fails."
      # The date is 0 before the first rehearsal. `for` then leaves the daily job a day.
      - alert: QuorateBackupNotVerified
        expr: time() - max by (namespace, job) (quorate_backup_verified_timestamp_seconds{job="quorate"}) > 26 * 3600
        for: 26h
        labels:
          severity: warning
        annotations:
          summary: No rehearsal of a restore has succeeded for two days, or ever
          description: Nothing shows that the backup can be restored. Read the log of the verify job, or run `quorate backup verify`. See docs/operating/backup.md#verify.
      # The date is absent before the first check, and at a lone member, which has no peers either.
      - alert: QuorateNotChecked
        expr: time() - (max by (namespace, job) (quorate_check_last_equal_timestamp_seconds{job="quorate"}) or 0 * count by (namespace, job) (etcd_network_known_peers{job="quorate"})) > 2 * 3600
        for: 2h
        labels:
          severity: warning
        annotations:
          summary: No check has found all members equal for four hours, or ever
          description: A member that differs could go unnoticed. `quorate check` names the members that differ or do not respond. See docs/operating/monitoring.md#comparison-of-members.
      # A repair may end between two scrapes, so the counter keeps the alert for an hour.
      - alert: QuorateMemberDiffers
        expr: max by (namespace, job) (quorate_check_differing_members{job="quorate"}) > 0 or max by (namespace, job) (increase(quorate_checks_total{job="quorate",result="different"}[1h])) > 0
        labels:
          severity: critical
        annotations:
          summary: A check has found that the members have different data
          description: "`quorate status` shows whether the member has been repaired. See docs/operating/emergencies/member-differs.md."
      - alert: QuorateMemberRepaired
        expr: time() - quorate_last_repair_timestamp_seconds{job="quorate"} < 86400
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} set its data aside {{ $value | humanizeDuration }} ago, and took a new copy"
          description: Its memory or its disk may be faulty. See docs/operating/emergencies/member-differs.md#after-a-repair.
      - alert: QuorateFormerState
        expr: quorate_former_state{job="quorate"} > 0
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} had other data than the leader, and has kept it in former-state.db"
          description: All members may now serve wrong data. See docs/operating/emergencies/member-differs.md#a-snapshot-contradicts-a-member.
      - alert: QuorateDamagedFiles
        expr: quorate_damaged_files{job="quorate"} > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has a damaged file that it could not replace"
          description: The member's log names the file. See docs/operating/emergencies/member-differs.md.
      - alert: QuorateBudgetFull
        expr: rate(quorate_budget_refusals_total{job="quorate"}[5m]) + rate(quorate_budget_evictions_total{job="quorate"}[5m]) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} keeps refusing requests for lack of {{ $labels.resource }}"
          description: The member's log names the limit, and `quorate top` the busiest callers. See docs/reference/limits.md#the-budget.
      # Every member reports every queue. The label `queue` is missing if the scraper may not monitor.
      - alert: QuorateQueueHasNoWorker
        # The median keeps the alert firing through a member's restart, and beside a worker that crashes soon after each start.
        expr: max by (namespace, job, queue) (quantile_over_time(0.5, quorate_queue_unattended_jobs{job="quorate"}[2m])) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: '{{ $value }} waiting jobs of {{ or $labels.queue "some queue" }} have no worker'
          description: Start the queue's workers, or pause the queue. See docs/operating/alerts.md#jobs-wait.
      - alert: QuorateQueueBehind
        expr: max by (namespace, job, queue) (quorate_queue_oldest_ready_seconds{job="quorate"}) > 15 * 60
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'A ready job of {{ or $labels.queue "some queue" }} has waited {{ $value | humanizeDuration }}'
          description: The workers are too few, hang, or are at their rate limit. The queue's web page says which. See docs/operating/alerts.md#jobs-wait.
      # A grouped job's age starts at its turn, so QuorateQueueBehind misses a backlog inside groups.
      # The comparison exempts a busy queue that keeps up, and the median bridges moments without a ready job.
      # Totals of all queues include the jobs of paused ones, which are no backlog.
      - alert: QuorateQueueGroupsBehind
        expr: |-
          max by (namespace, job, queue) (
            quorate_queue_jobs{job="quorate",state="waiting"} > ignoring (state) (quorate_queue_ready_jobs{job="quorate"} + 100)
            and quantile_over_time(0.5, quorate_queue_ready_jobs{job="quorate"}[10m]) > 0
            unless quorate_queue_paused{job="quorate"} > 0
          )
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} jobs of {{ or $labels.queue "some queue" }} wait, and the workers have not caught up for 30 minutes'
          description: The workers are too few, hang, or are at their rate limit. The queue's web page says which. See docs/operating/alerts.md#jobs-wait.
      # The second condition covers a new queue, whose jobs may fail before its first scrape.
      - alert: QuorateQueueHasDeadLetters
        expr: |-
          max by (namespace, job, queue) (quorate_queue_jobs{job="quorate",state="failed"})
          > min_over_time(max by (namespace, job, queue) (quorate_queue_jobs{job="quorate",state="failed"})[1h:1m])
          or (
            max by (namespace, job, queue) (quorate_queue_jobs{job="quorate",state="failed"}) > 0
            unless on (namespace, job, queue) last_over_time(quorate_queue_jobs{job="quorate",state="failed"}[1h] offset 1h)
          )
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'The failed jobs of {{ or $labels.queue "some queue" }} have risen to {{ $value }}'
          description: These jobs do not run again by themselves. Correct the cause, and retry or remove them. See docs/operating/alerts.md#jobs-have-failed.
      - alert: QuorateQueuesOmitted
        expr: max by (namespace, job) (quorate_queues_omitted{job="quorate"}) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} queues have no metrics, and so no alerts"
          description: Destroy the queues that are no longer used. See docs/reference/limits.md#records-of-queues-and-schedules.
