# One node.  To grow, apply the base in its place: with -bootstrap-expect=1 a new pod that finds nobody founds a cluster of its own.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../base
replicas:
  - name: rqlite
    count: 1
patches:
  - target: {kind: StatefulSet, name: rqlite}
    patch: |-
      - {op: test, path: /spec/template/spec/containers/0/args/0, value: -bootstrap-expect=3}
      - {op: replace, path: /spec/template/spec/containers/0/args/0, value: -bootstrap-expect=1}
