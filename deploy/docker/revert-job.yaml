# Runs `rqlited revert` on one volume of rqlite's chart. Set the image and the claim, and stop all nodes first.
apiVersion: batch/v1
kind: Job
metadata: {name: revert-rqlite-0}
spec:
  backoffLimit: 0
  template:
    spec:
      restartPolicy: Never
      securityContext: {runAsUser: 10050, runAsGroup: 10050}  # as in the StatefulSet
      containers:
        - name: revert
          image: registry.example.com/rqlited:TAG
          command: [rqlited, revert, /rqlite]                 # plain manifests: /rqlite/data
          volumeMounts: [{name: data, mountPath: /rqlite}]
      volumes:
        - name: data
          persistentVolumeClaim: {claimName: storage-rqlite-0}
