apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: rqlite-c-clients
  labels:
    app: rqlite
spec:
  podSelector:
    matchExpressions:
      - {key: app, operator: In, values: [rqlite, rqlite-readonly]}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              rqlite-c-client: "true"
      ports:
        - port: 4002
