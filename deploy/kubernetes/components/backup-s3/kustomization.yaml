# The leader uploads what has changed every five minutes, and any moment of the last week can be restored.  The keys must be able
# to list and to delete.  Make the Secret first:
#
#   kubectl create secret generic rqlite-s3 --from-literal=S3_BUCKET=… --from-literal=S3_REGION=us-east-1 \
#       --from-literal=S3_ACCESS_KEY_ID=… --from-literal=S3_SECRET_ACCESS_KEY=…
#
# For another store than Amazon's add S3_ENDPOINT.  Give each cluster a bucket or a path of its own.
# To begin a new cluster with the latest backup, add -auto-restore=/config/backup/restore.json below.  It is not there from the
# start, since a node that finds no backup to restore does not go on.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
configMapGenerator:
  - name: rqlite-backup
    files: [backup.json, restore.json]
patches:
  - target: {kind: StatefulSet, name: rqlite}
    patch: |-
      - {op: add, path: /spec/template/spec/containers/0/args/-, value: -auto-backup=/config/backup/backup.json}
  - path: volumes.yaml
