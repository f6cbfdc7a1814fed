# Prometheus alert rules for the metrics of `rqlite-run --http`. Scrape every launcher of an application.
# Do not put "rqlite" in that job's name: alerts.yml would take it for a cluster.
# Runbook: docs/guides/operating-applications.md#alerts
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
