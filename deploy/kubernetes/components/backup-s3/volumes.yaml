apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: rqlite
spec:
  template:
    spec:
      containers:
        - name: rqlite
          envFrom:
            - secretRef:
                name: rqlite-s3
          volumeMounts:
            - name: backup
              mountPath: /config/backup
              readOnly: true
      volumes:
        - name: backup
          configMap:
            name: rqlite-backup
