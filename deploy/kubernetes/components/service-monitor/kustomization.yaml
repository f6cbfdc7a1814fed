# For the Prometheus Operator.  The dashboard and the alert rules are in deploy/grafana.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - service-monitor.yaml
