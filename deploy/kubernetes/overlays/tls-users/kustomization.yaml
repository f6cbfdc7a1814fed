# Three voters with users, HTTPS, and mutual TLS between them.  Make the Secrets that the component names first.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../base
components:
  - ../../components/tls-users
