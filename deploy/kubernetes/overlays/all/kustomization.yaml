# All components except c-clients: a start for an overlay of your own.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../base
components:
  - ../../components/read-replicas
  - ../../components/backup-s3
  - ../../components/service-monitor
  - ../../components/tls-users # the last: it changes what the others have added
images:
  - name: rqlited
    newName: rqlited # registry.example.com/rqlited
    newTag: latest
