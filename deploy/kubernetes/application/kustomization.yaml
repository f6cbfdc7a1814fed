# An unmodified SQLite application with a standby. See "SQLite applications" in deploy/README.md.
resources:
  - application.yaml
