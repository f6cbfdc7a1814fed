# Five voters, of which two may be down.  The first three that meet form the cluster, and the others join it.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../base
replicas:
  - name: rqlite
    count: 5
