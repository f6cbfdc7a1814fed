# A name for each pod, by which the leader reaches it before it is ready.
apiVersion: v1
kind: Service
metadata:
  name: rqlite-svc-readonly-internal
  labels:
    app: rqlite-readonly
    app.kubernetes.io/component: headless
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app: rqlite-readonly
  ports:
    - name: http
      port: 4001
      targetPort: http
    - name: raft
      port: 4002
      targetPort: raft
---
# For clients: any read replica that is ready.
apiVersion: v1
kind: Service
metadata:
  name: rqlite-svc-readonly
  labels:
    app: rqlite-readonly
spec:
  selector:
    app: rqlite-readonly
  ports:
    - name: http
      port: 4001
      targetPort: http
