# Values as somebody has them for rqlite's chart, with all that can be switched on.
replicaCount: 3
commonLabels: {team: db}
image: {repository: registry.example.com/rqlited, tag: "1.5", pullSecrets: [plain, {name: named}]}
serviceAccount: {create: true, annotations: {role: backup}}
serviceMonitor: {enabled: true, labels: {release: prometheus}, tlsConfig: {serverName: db-rqlite}}
priorityClassName: high
podLabels: {tier: data}
podAnnotations: {note: "1"}
nodeSelector: {disk: ssd}
tolerations: [{key: db, operator: Exists}]
topologySpreadConstraints:
  - topologyKey: topology.kubernetes.io/zone
    maxSkew: 1
    whenUnsatisfiable: DoNotSchedule
    labelSelector:
      matchLabels:
        app.kubernetes.io/name: '{{ template "rqlite.name" . }}'
persistence: {size: 20Gi, storageClassName: fast}
service: {type: NodePort, nodePort: 31004, annotations: {a: b}}
ingress: {enabled: true, ingressClassName: nginx, hosts: [db.example.com], tls: [{secretName: db, hosts: [db.example.com]}]}
extraArgs: [-fk=true, -on-disk]
extraEnv: [{name: TZ, value: UTC}]
extraFiles: {note.txt: hello}
readinessProbe:
  httpGet:
    httpHeaders:
      - name: Authorization
        value: '{{ empty .Values.config.users | ternary "" .Release.rqlite.probeBasicAuthHeader }}'
livenessProbe: {tcpSocket: {port: http}}
readonly:
  replicaCount: 1
  persistence: {enabled: false}
  nodeSelector: null
  podDisruptionBudget: {minAvailable: 1}
  ingress: {enabled: true}
config:
  users:
    - {username: you, password: secret, perms: [all]}
    - {username: "*", perms: [status]}
  tls:
    node: {enabled: true, secretName: node-tls, verifyServerName: rqlite-svc-internal, mutual: true, ca: authority}
    client: {enabled: true, secretName: client-tls}
  backup:
    storage: {accessKeyId: id, secretAccessKey: a$b, endpoint: "http://s3.example.com", forcePathStyle: true}
    autoBackup: {enabled: true, interval: 5m, timestamp: true}
    autoRestore: {enabled: true, continueOnFailure: true}
