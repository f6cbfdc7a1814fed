apiVersion: v2
name: rqlite # so that a release's Services have the names that its clients know
description: rqlited, SQLite on several machines, kept the same by Raft
type: application
version: 3.0.0
appVersion: v3.0.0
kubeVersion: ">=1.21.0-0"
