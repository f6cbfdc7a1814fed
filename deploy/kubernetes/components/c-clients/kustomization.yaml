# Admits pods of this namespace with the label rqlite-c-client: "true" to port 4002, which the C client uses.
# They connect to rqlite-svc-internal:4002. Without tls-users, such a pod can also join the cluster or remove its members.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - policy.yaml
