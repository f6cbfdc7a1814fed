# Only the pods themselves may reach the port between nodes.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: rqlite
  labels:
    app: rqlite
spec:
  podSelector:
    matchExpressions:
      - {key: app, operator: In, values: [rqlite, rqlite-readonly]}
  policyTypes: [Ingress]
  ingress:
    - ports:
        - port: 4001
    - from:
        - podSelector:
            matchExpressions:
              - {key: app, operator: In, values: [rqlite, rqlite-readonly]}
      ports:
        - port: 4002
---
# One at a time, also of five: the second that may be missing is for what nobody has planned.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: rqlite
  labels:
    app: rqlite
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app: rqlite
