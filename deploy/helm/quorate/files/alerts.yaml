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
          description: Most members are down or cannot reach each other. Start them again with their volumes. If the volumes are lost, see docs/operating/emergencies/lost-majority.md.
      - alert: QuorateTwoClusters
        expr: count(count by (cluster_id) (quorate_cluster_info{job="quorate"})) > 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The members belong to {{ $value }} different clusters
          description: Clients see different data. Stop the writers, save a backup of each cluster, and start the members of the wrong one with empty data directories.
      - alert: QuorateTwoLeaders
        expr: sum(etcd_server_is_leader{job="quorate"}) > 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} members lead at the same time"
          description: The cluster has split, for example after --force-new-cluster. Stop the writers, save a backup of each part, and start the members of the wrong one with empty data directories.
      - alert: QuorateMeetsSecondCluster
        expr: quorate_second_cluster{job="quorate"} == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} meets a second cluster where it expects its own"
          description: The member's log names the other cluster, which may be one that nobody monitors. Stop its members.
      - alert: QuorateMemberDown
        expr: up{job="quorate"} == 0
        for: 3m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} does not respond"
          description: One more failure may stop all writes.
      - alert: QuorateMemberLeftBehind
        expr: max(count by (instance) (etcd_network_known_peers{job="quorate"})) + 1 > count(up{job="quorate"})
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The cluster lists more members than are running
          description: A member has gone without being removed, and counts towards the majority. Find it with `quorate status`, and remove it with `quorate member remove`.
      - alert: QuorateManyElections
        expr: increase(etcd_server_leader_changes_seen_total{job="quorate"}[15m]) >= 4
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has seen {{ $value | humanize }} leaders within 15 minutes"
          description: Members lose contact with each other. Look at their disks, their CPUs and the network between them.
      - alert: QuorateSlowDisk
        expr: histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket{job="quorate"}[5m])) > 0.25
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} takes {{ $value | humanizeDuration }} to make writes durable"
          description: Members wait half a second for each other before they elect another leader. Use a faster disk, or raise QUORATE_ELECTION_TIMEOUT.
      - alert: QuorateNearlyFull
        expr: etcd_mvcc_db_total_size_in_bytes{job="quorate"} / (etcd_server_quota_backend_bytes{job="quorate"} > 0) > 0.85
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has used {{ $value | humanizePercentage }} of its quota"
          description: At 100 %, writes that add data are refused. Compact the history, delete keys, or raise the memory limit and QUORATE_QUOTA.
      - alert: QuorateServerErrors
        expr: sum by (instance) (rate(quorate_http_requests_total{job="quorate",route!="/readyz",code=~"5.."}[5m])) > 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} fails {{ $value | humanize }} requests a second with a server error"
          description: The member's log has the reason.
      - alert: QuorateCertificateExpires
        expr: quorate_tls_certificate_expiry_seconds{job="quorate"} < 14 * 86400
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "A certificate or a CA of {{ $labels.instance }} for {{ $labels.port }} expires in {{ $value | humanizeDuration }}"
          description: After that, nobody can connect to this member. The member's log names the file. Replace it; members read it without a restart.
      - alert: QuorateCertificateRefused
        expr: increase(quorate_tls_reload_failures_total{job="quorate"}[1h]) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot use its new certificate for {{ $labels.port }}"
          description: The old one stays in use. The member's log has the reason.
      - alert: QuorateDiskHangs
        expr: quorate_disk_hang_seconds{job="quorate"} > 0
        labels:
          severity: critical
        annotations:
          summary: "The disk of {{ $labels.instance }} has not responded for {{ $value | humanizeDuration }}"
          description: The member stores nothing, so one more failure may stop all writes. Its log names the operation. Check the volume, or replace it.
      - alert: QuorateSettingsRefused
        expr: quorate_settings_reload_failed{job="quorate"} == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot use its changed settings"
          description: The old ones stay in use, but the member's next start would fail. Its log has the reason.
      # A cluster without writes uploads nothing, so the age of the oldest waiting write stands for the age of the last upload.
      - alert: QuorateBackupBehind
        expr: max(quorate_backup_pending_seconds{job="quorate"}) > 300
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The writes of the last {{ $value | humanizeDuration }} are in no backup"
          description: These writes are lost if all members are. `quorate status` gives the reason.
      - alert: QuorateBackupFailing
        expr: min(quorate_backup_healthy{job="quorate"}) == 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The continuous backup fails, or has never begun
          description: "`quorate status` gives the reason."
      # The date is 0 before the first rehearsal. `for` then leaves the daily job a day.
      - alert: QuorateBackupNotVerified
        expr: time() - max(quorate_backup_verified_timestamp_seconds{job="quorate"}) > 26 * 3600
        for: 26h
        labels:
          severity: warning
        annotations:
          summary: No rehearsal of a restore has succeeded for two days, or ever
          description: Nothing shows that the backup can be restored. Read the log of the verify job, or run `quorate backup verify`.
      # The date is absent before the first check, and at a lone member, which has no peers either.
      - alert: QuorateNotChecked
        expr: time() - (max(quorate_check_last_equal_timestamp_seconds{job="quorate"}) or 0 * count(etcd_network_known_peers{job="quorate"})) > 2 * 3600
        for: 2h
        labels:
          severity: warning
        annotations:
          summary: No check has found all members equal for four hours, or ever
          description: A member that differs could go unnoticed. `quorate check` names the members that differ or do not respond.
      # A repair may end between two scrapes, so the counter keeps the alert for an hour.
      - alert: QuorateMemberDiffers
        expr: max(quorate_check_differing_members{job="quorate"}) > 0 or max(increase(quorate_checks_total{job="quorate",result="different"}[1h])) > 0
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
          description: Its memory or its disk may be faulty. See docs/operating/emergencies/member-differs.md.
      - alert: QuorateFormerState
        expr: quorate_former_state{job="quorate"} > 0
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} had other data than the leader, and has kept it in former-state.db"
          description: All members may now serve wrong data. See docs/operating/emergencies/member-differs.md.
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
          description: The member's log names the limit, and `quorate top` the busiest callers. See "The budget" in docs/reference/limits.md.
      # Every member reports every queue. The label `queue` is missing if the scraper may not monitor. A paused queue has no ready jobs.
      - alert: QuorateQueueHasNoWorker
        # The median keeps the alert firing through a member's restart, and beside a worker that crashes soon after each start.
        expr: max by (queue) (quantile_over_time(0.5, quorate_queue_unattended_jobs{job="quorate"}[2m])) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: '{{ $value }} ready jobs of {{ or $labels.queue "some queue" }} have no worker'
          description: Start the queue's workers, or pause the queue. `quorate queue list PREFIX` shows the queues without workers, to a user who may read that prefix.
      - alert: QuorateQueueBehind
        expr: max by (queue) (quorate_queue_oldest_ready_seconds{job="quorate"}) > 15 * 60
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'A ready job of {{ or $labels.queue "some queue" }} has waited {{ $value | humanizeDuration }}'
          description: The workers are too few, hang, or are at their rate limit. The queue's web page says which.
      - alert: QuorateQueuesOmitted
        expr: max(quorate_queues_omitted{job="quorate"}) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} queues have no metrics, and so no alerts"
          description: Destroy the queues that are no longer used. See "Records of queues and schedules" in docs/reference/limits.md.
