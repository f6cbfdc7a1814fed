# A name for each pod, and one for all of them, also while they are not ready: so they find one another.
apiVersion: v1
kind: Service
metadata:
  name: rqlite-svc-internal
  labels:
    app: rqlite
    app.kubernetes.io/component: headless
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app: rqlite
  ports:
    - name: http
      port: 4001
      targetPort: http
    - name: raft
      port: 4002
      targetPort: raft
---
# For clients: any voter that is ready.
apiVersion: v1
kind: Service
metadata:
  name: rqlite-svc
  labels:
    app: rqlite
spec:
  selector:
    app: rqlite
  ports:
    - name: http
      port: 4001
      targetPort: http
