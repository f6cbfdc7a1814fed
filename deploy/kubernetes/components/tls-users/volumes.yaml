apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: rqlite
spec:
  template:
    spec:
      containers:
        - name: rqlite
          volumeMounts:
            - name: auth
              mountPath: /config/auth
              readOnly: true
            - name: tls
              mountPath: /config/tls
              readOnly: true
      volumes:
        - name: auth
          secret:
            secretName: rqlite-auth
            defaultMode: 288 # 0440
        - name: tls
          secret:
            secretName: rqlite-tls
            defaultMode: 288
