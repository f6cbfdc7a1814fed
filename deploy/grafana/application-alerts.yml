# Prometheus alert rules for the metrics of `rqlite-run --http`. Scrape every launcher of an application.
# Do not put "rqlite" in that job's name: alerts.yml would take it for a cluster.
# Runbook: docs/rqlite-run/troubleshooting.md#alerts
groups:
  - name: rqlite-run
    rules:
      - alert: RqliteRunNoOwner
        # The range covers an application whose launchers are all gone.
        expr: >-
          count by (namespace, job, application) (max_over_time(rqlite_run_owner[6h]))
          unless count by (namespace, job, application) (rqlite_run_healthy == 1)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No host runs a healthy {{ $labels.application }}."
      - alert: RqliteRunNoStandby
        expr: >-
          count by (namespace, job, application) (rqlite_run_owner == 1)
          unless count by (namespace, job, application) (rqlite_run_standby == 1)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "No host is ready to take over {{ $labels.application }}."
      - alert: RqliteRunRefusedWrites
        expr: increase(rqlite_run_refused_writes_total[5m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot replicate changes of {{ $labels.application }}."
      # The label `problem` is a row of clients/run/README.md#problems.
      - alert: RqliteRunFailure
        expr: rqlite_run_problem{level="failure"} == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.application }} cannot write or replicate on {{ $labels.instance }}: {{ $labels.problem }}."
          description: "rqlite-run --app {{ $labels.application }} --status says since when, and what to do."
      - alert: RqliteRunWarning
        # The range covers launchers that restart, as in a crash loop.
        # A single voter is a deliberate choice. A short-lived certificate counts only in the last quarter of its lifetime.
        # That of a node is known only from the nodes' own metrics.
        expr: >-
          max_over_time(rqlite_run_problem{level="warning"}[2m]) == 1
          unless (
            max_over_time(rqlite_run_problem{problem="no_spare_voter"}[2m])
            and on (namespace, job, application) max_over_time(rqlite_run_cluster_voters[2m]) == 1)
          unless (
            max_over_time(rqlite_run_problem{problem="launcher_certificate_expiring"}[2m])
            and ignoring (problem, level) min_over_time(rqlite_run_certificate_lifetime_left_ratio[2m]) > 0.25)
          unless (
            max_over_time(rqlite_run_problem{problem="certificate_expiring"}[2m])
            and on (namespace) min by (namespace) (
              (rqlite_tls_certificate_expiry_timestamp_seconds - time() < 21 * 86400 unless rqlite_tls_certificate_obsolete)
              / (rqlite_tls_certificate_expiry_timestamp_seconds - rqlite_tls_certificate_start_timestamp_seconds)) > 0.25
            unless on (namespace) (rqlite_tls_certificate_expiry_timestamp_seconds unless rqlite_tls_certificate_start_timestamp_seconds))
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} warns about {{ $labels.application }}: {{ $labels.problem }}."
          description: "rqlite-run --app {{ $labels.application }} --status says since when, and what to do."
