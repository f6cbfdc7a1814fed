# An unmodified SQLite application with a standby. See "SQLite applications" in deploy/kubernetes.md.
resources:
  - application.yaml
