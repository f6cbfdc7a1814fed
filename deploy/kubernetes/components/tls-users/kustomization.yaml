# Users, HTTPS for clients, and mutual TLS between the nodes.  Make two Secrets first:
#
#   kubectl create secret generic rqlite-auth --from-file=users.json
#   kubectl create secret generic rqlite-tls --from-file=http.crt --from-file=http.key \
#       --from-file=node.crt --from-file=node.key --from-file=ca.crt
#
# users.json needs two users beside yours: one that nodes join as, and everybody may probe.
#
#   [{"username": "cluster", "password": "…", "perms": ["join", "join-read-only", "remove"]},
#    {"username": "*", "perms": ["ready"]},
#    {"username": "you", "password": "…", "perms": ["all"]}]
#
# node.crt must be valid for rqlite-svc-internal, both as server and as client.
# http.crt must be valid for what clients call the service, rqlite-svc and rqlite-svc.<namespace>.svc.cluster.local; for the pods' full
# names, to which ?redirect leads; and for localhost, if you use kubectl exec or port-forward.
# A renewed Secret is taken up without a restart.
#
# With service-monitor, add a user with the permission "status", and name it in a third Secret:
#
#   kubectl create secret generic rqlite-metrics --from-literal=username=… --from-literal=password=…
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target: {kind: StatefulSet, name: rqlite|rqlite-readonly}
    patch: |-
      - {op: add, path: /spec/template/spec/containers/0/args/-, value: -auth=/config/auth/users.json}
      - {op: add, path: /spec/template/spec/containers/0/args/-, value: -join-as=cluster}
      - {op: add, path: /spec/template/spec/containers/0/args/-, value: -http-cert=/config/tls/http.crt}
      - {op: add, path: /spec/template/spec/containers/0/args/-, value: -http-key=/config/tls/http.key}
      - {op: add, path: /spec/template/spec/containers/0/args/-, value: -node-cert=/config/tls/node.crt}
      - {op: add, path: /spec/template/spec/containers/0/args/-, value: -node-key=/config/tls/node.key}
      - {op: add, path: /spec/template/spec/containers/0/args/-, value: -node-ca-cert=/config/tls/ca.crt}
      - {op: add, path: /spec/template/spec/containers/0/args/-, value: -node-verify-client}
      - {op: add, path: /spec/template/spec/containers/0/args/-, value: -node-verify-server-name=rqlite-svc-internal}
      - {op: add, path: /spec/template/spec/containers/0/startupProbe/httpGet/scheme, value: HTTPS}
      - {op: add, path: /spec/template/spec/containers/0/readinessProbe/httpGet/scheme, value: HTTPS}
      - {op: add, path: /spec/template/spec/containers/0/livenessProbe/httpGet/scheme, value: HTTPS}
  - target: {kind: StatefulSet, name: rqlite|rqlite-readonly}
    path: volumes.yaml
  - target: {kind: ServiceMonitor, name: rqlite}
    patch: |-
      - {op: add, path: /spec/endpoints/0/scheme, value: https}
      - op: add
        path: /spec/endpoints/0/tlsConfig
        value: {serverName: rqlite-svc, ca: {secret: {name: rqlite-tls, key: ca.crt}}}
      - op: add
        path: /spec/endpoints/0/basicAuth
        value: {username: {name: rqlite-metrics, key: username}, password: {name: rqlite-metrics, key: password}}
