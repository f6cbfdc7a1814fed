# Nodes without a vote, behind rqlite-svc-readonly.  They answer reads of level=none themselves, and pass on the rest.
# Scale them as you like: each leaves the cluster when it stops.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - services.yaml
  - statefulset.yaml
patches:
  # One that went with its machine could not leave.  It joins again by itself if it comes back.
  - target: {kind: StatefulSet, name: rqlite}
    patch: |-
      - {op: add, path: /spec/template/spec/containers/0/args/-, value: -raft-reap-read-only-node-timeout=30m}
