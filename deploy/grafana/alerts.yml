# Alert rules for Prometheus.  A cluster is a job with "rqlite" in its name, in one namespace if there are such.
# Runbook: docs/operations.md#alerts.  Act on critical alerts now, and on warnings within a day.
groups:
  - name: rqlite-cluster
    rules:
      - alert: RqliteNodeDown
        expr: up{job=~".*rqlite.*"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not respond."
      - alert: RqliteTargetsGone
        # Without targets no other rule has anything to look at.
        expr: >-
          count by (namespace, job) (max_over_time(up{job=~".*rqlite.*"}[6h]))
          unless count by (namespace, job) (up{job=~".*rqlite.*"})
          or absent(max_over_time(up{job=~".*rqlite.*"}[6h]))
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'Prometheus finds no node of {{ or $labels.job "any cluster" }} to scrape.'
      - alert: RqliteNoLeader
        expr: >-
          count by (namespace, job) (up{job=~".*rqlite.*"})
          unless on (namespace, job) (rqlite_raft_state{state="Leader"} == 1)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has no leader that responds, so it takes no writes."
      - alert: RqliteSeveralLeaders
        expr: sum by (namespace, job) (rqlite_raft_state{state="Leader"}) > 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has {{ $value }} leaders: its nodes are not one cluster."
      - alert: RqliteLeaderChangesOften
        expr: max by (namespace, job) (increase(rqlite_raft_leader_changes_total[15m])) > 8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The leader of {{ $labels.job }} changes more often than a rolling restart explains."
      - alert: RqliteNodeNotReady
        expr: rqlite_store_ready == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is not ready; its /readyz says why."
      - alert: RqliteMemberUnreachable
        expr: min by (namespace, job, peer) (rqlite_raft_peer_connected) == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The leader does not reach the member {{ $labels.peer }}."
      - alert: RqliteNoSpareVoter
        # A single voter is a deliberate choice.
        expr: min by (namespace, job) (rqlite_cluster_spare_voters and rqlite_cluster_voters > 1) < 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} stops taking writes if it loses one more voter; store.health in /status names those that are missing or full."
      - alert: RqliteClusterSplit
        expr: max by (namespace, job) (rqlite_cluster_split) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Nodes of {{ $labels.job }} from before and after a recovery are both running."
      - alert: RqliteClockWrong
        expr: max by (namespace, job) (rqlite_cluster_wrong_clocks) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The clocks of {{ $labels.job }} disagree; store.health in /status names the nodes."
      - alert: RqliteUsersDiffer
        expr: max by (namespace, job) (rqlite_cluster_other_users) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The users files of {{ $labels.job }} differ; store.health in /status names the nodes."
      - alert: RqliteCertificateExpiresSoon
        # Unless all that expire so soon are short-lived, and have over a quarter of their lifetime left.
        expr: >-
          min by (namespace, job) (rqlite_cluster_certificate_remaining_seconds) < 21 * 86400
          unless on (namespace, job) (
            rqlite_tls_certificate_expiry_timestamp_seconds - time() < 21 * 86400
            unless rqlite_tls_certificate_obsolete
            unless on (namespace, job) (
              rqlite_tls_certificate_expiry_timestamp_seconds - time() < 21 * 86400
              unless rqlite_tls_certificate_obsolete
              unless rqlite_tls_certificate_expiry_timestamp_seconds - time()
                > (rqlite_tls_certificate_expiry_timestamp_seconds - rqlite_tls_certificate_start_timestamp_seconds) / 4))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A certificate or authority of {{ $labels.job }} expires in {{ $value | humanizeDuration }}."
      - alert: RqliteCertificateExpires
        # By Prometheus's clock, because a cluster whose certificates have expired may have no leader.
        # A short-lived certificate counts only in the last tenth of its lifetime.
        expr: >-
          rqlite_tls_certificate_expiry_timestamp_seconds - time() < 3 * 86400
          unless rqlite_tls_certificate_obsolete
          unless rqlite_tls_certificate_expiry_timestamp_seconds - time()
            > (rqlite_tls_certificate_expiry_timestamp_seconds - rqlite_tls_certificate_start_timestamp_seconds) / 10
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.subject }} in {{ $labels.file }} on {{ $labels.instance }} expires within three days, or has expired."
      - alert: RqliteMemberLags
        expr: max by (namespace, job, peer) (rqlite_raft_peer_lag_entries and rqlite_raft_peer_connected == 1) > 5000
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The member {{ $labels.peer }} is {{ $value }} entries behind."
      - alert: RqliteAppliesLate
        expr: rqlite_raft_apply_lag_seconds > 10 and rqlite_raft_pending_entries > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} applies writes {{ $value | humanizeDuration }} late."

  - name: rqlite-data
    rules:
      - alert: RqliteReplicasDiffer
        expr: rqlite_replica_split == 1
        labels: {severity: critical}
        annotations:
          summary: "The voters of {{ $labels.job }} have different data, and no majority agrees."
      - alert: RqliteReplicaDiffered
        expr: increase(rqlite_replica_differences_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} had other data than the majority, and repairs itself."
      - alert: RqliteHealingTakesLong
        expr: rqlite_replica_healing == 1
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot rebuild its database; its /readyz says why."
      - alert: RqliteEntrySkipped
        expr: delta(rqlite_raft_skipped_entries[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has skipped a write for good."
      - alert: RqliteBackupTooOld
        # A node knows only of the backups that it took, and forgets them when it restarts: so the longest memory counts.
        # The 30 days, and Prometheus' retention, have to be more than two intervals.
        expr: >-
          time() - max by (namespace, job) (max_over_time(rqlite_backup_last_success_timestamp_seconds[30d]))
          > 2 * max by (namespace, job) (rqlite_backup_interval_seconds) + 600
          and on (namespace, job)
          time() - min by (namespace, job) (min_over_time(process_start_time_seconds[30d]))
          > 2 * max by (namespace, job) (rqlite_backup_interval_seconds) + 600
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has missed two backups."
      - alert: RqliteBackupFails
        expr: rqlite_backup_consecutive_failures > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Backups fail, cannot be found by a restore, or cannot be pruned; the log of {{ $labels.instance }} says why."
      - alert: RqliteRestoreFailed
        expr: rqlite_restore_failed == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has gone on without the backup that it was to begin with."

  - name: rqlite-room
    rules:
      - alert: RqliteFull
        expr: rqlite_store_full == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Disk or memory of {{ $labels.instance }} are too full for writes."
      - alert: RqliteDiskFills
        expr: >-
          rqlite_disk_free_bytes < rqlite_sqlite_db_bytes + 100 * 2^20
          or predict_linear(rqlite_disk_free_bytes[6h], 24 * 3600) < 0 and rqlite_disk_free_bytes < rqlite_data_dir_bytes
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} has no space for another copy of the database, or will be full in a day."
      - alert: RqliteDatabaseOutgrowsItsRoom
        expr: rqlite_sqlite_room_bytes < rqlite_sqlite_db_bytes / 4
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The database of {{ $labels.instance }} can grow by {{ $value | humanize1024 }}B only."
      - alert: RqliteDiskDamaged
        expr: rqlite_disk_damaged_places_total > 0
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} has given back something else than was written."
      - alert: RqliteDiskSlow
        expr: >-
          rqlite_disk_stalled == 1
          or histogram_quantile(0.99, rate(rqlite_wal_sync_duration_seconds_bucket[5m])) > 0.25
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} is slow, or does not respond."
      - alert: RqliteSnapshotsFail
        expr: increase(rqlite_snapshots_failed_total[30m]) > 2
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot take snapshots, so its log grows."

  - name: rqlite-requests
    rules:
      - alert: RqliteChangesWait
        expr: >-
          increase(rqlite_vars_cdc_service_num_events_tx_failed_total[5m]) > 0
          and increase(rqlite_vars_cdc_service_num_events_tx_ok_total[5m]) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The endpoint takes no changes from {{ $labels.instance }}."
      - alert: RqliteChangesLost
        expr: >-
          increase(rqlite_vars_db_dropped_cdc_events_total[30m]) > 0
          or increase(rqlite_vars_cdc_service_dropped_failed_to_send_total[30m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "There are changes that the endpoint of {{ $labels.instance }} will never get."
      - alert: RqliteOverloaded
        # Clients with a short timeout keep the delay low by leaving.
        expr: >-
          avg_over_time(rqlite_write_backlog_delay_seconds[2m]) > 1 or rate(rqlite_write_backlog_abandoned_total[2m]) > 1
          or avg_over_time(rqlite_sqlite_read_queue_delay_seconds[2m]) > 1 or rate(rqlite_sqlite_reads_abandoned_total[2m]) > 1
          or rqlite_raft_apply_backlog_seconds > 10
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} receives more work than it can execute; see docs/guides/runbooks/overload.md."
      - alert: RqliteSlowQueries
        expr: >-
          histogram_quantile(0.99, sum by (namespace, job, endpoint, le)
          (rate(rqlite_http_request_duration_seconds_bucket{endpoint=~"/db/(query|execute|request)"}[5m]))) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "One in a hundred requests to {{ $labels.endpoint }} takes more than a second."
      - alert: RqliteRequestsFail
        expr: >-
          sum by (namespace, job) (rate(rqlite_http_requests_total{endpoint=~"/db/.*", code="5xx"}[5m]))
          / sum by (namespace, job) (rate(rqlite_http_requests_total{endpoint=~"/db/.*"}[5m])) > 0.05
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests to {{ $labels.job }} fail."
