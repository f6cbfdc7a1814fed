apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: rqlite
  labels:
    app: rqlite
spec:
  selector: # the headless Services: each pod once, ready or not
    matchLabels:
      app.kubernetes.io/component: headless
    matchExpressions:
      - {key: app, operator: In, values: [rqlite, rqlite-readonly]}
  endpoints:
    - port: http
      path: /metrics
      interval: 15s
      relabelings:
        - {action: replace, targetLabel: job, replacement: rqlite} # the rules take a job for a cluster
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]} # addresses change
