# The names are those of rqlite's chart.  What is different stands in deploy/kubernetes.md.

nameOverride: null
fullnameOverride: null
commonLabels: {}
clusterDomain: cluster.local

image:
  repository: rqlited # build it, and push it to a registry of yours
  tag: "" # default: the chart's appVersion. Quote a tag that looks like a number
  pullPolicy: IfNotPresent
  pullSecrets: []

# Voters: 1, 3 or 5.  Raising it restarts no pod.  Before you lower it, read "Scaling" in deploy/kubernetes.md.
replicaCount: 1

# Only to recover from a lost majority: see "Lost quorum" there.  The numbers of the pods that still have their data, such as [2];
# true is all.
useStaticPeers: false

networkPolicy:
  enabled: true # port 4002 only between the pods
  cClients: false # true also admits pods of this namespace with the label rqlite-c-client: "true"

serviceAccount: # for a store's credentials; no token of the Kubernetes API is mounted
  create: false
  name: ""
  annotations: {}

serviceMonitor: # for the Prometheus Operator
  enabled: false
  interval: 15s
  labels: {}
  tlsConfig: {} # with config.tls.client: the CA, and a name in the certificate

podDisruptionBudget: {} # empty: as many may be away as leave a majority, and at least one

ingress: # needs config.users
  enabled: false
  ingressClassName: null
  hosts: []
  path: /
  pathType: Prefix
  annotations: {}
  extraLabels: {}
  tls: []

# Nodes without a vote, behind a Service of their own.  They have the values from here down to "config", unless you give the
# same key here, which then replaces the whole value.  They have an ingress or a podDisruptionBudget only if you give one here.
readonly:
  replicaCount: 0

# The database is in memory unless extraArgs has -on-disk: see docs/guides/sizing.md.  Set a memory limit: near it a node
# refuses writes, and without one it is evicted.  Without a CPU limit, a node starts threads for all of the host's CPUs;
# extraArgs: [-cpus=4] starts fewer.
resources:
  requests:
    cpu: 100m
    memory: 128Mi

persistence:
  enabled: true # false: a pod's data go with it
  storageClassName: null
  size: 10Gi
  accessModes: [ReadWriteOnce]

service:
  type: ClusterIP # NodePort and LoadBalancer need config.users or config.tls.client.mutual
  port: null # 80, or 443 with config.tls.client
  clusterIP: null # not for read-only nodes, nor is the next
  nodePort: null
  ipFamilyPolicy: null
  ipFamilies: []
  annotations: {}

timeZone: null # of SQL's 'localtime', such as Europe/Berlin; null is the pods' TZ, or UTC. Change it only while all nodes are stopped

# These three, user names and passwords, and config.backup.storage may contain templates such as {{ .Release.Name }}.
# Behind a Google load balancer (GKE Ingress), add -http-idle-timeout=620s.
extraArgs: [] # foreign keys are on unless this has -fk=false; that must be the same on all nodes
extraEnv: []
extraFiles: {} # name: text, in /config/extra; for all nodes

terminationGracePeriodSeconds: 60
priorityClassName: null
podLabels: {}
podAnnotations: {}

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10050
  runAsGroup: 10050
  fsGroup: 10050
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault

securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]

# The values from here down to "config" may hold templates.
updateStrategy:
  type: RollingUpdate
nodeSelector: {}
tolerations: []
affinity: {}
topologySpreadConstraints: [] # empty: over machines and zones, as far as there are some

startupProbe:
  httpGet:
    scheme: '{{ include "rqlite.scheme" . | upper }}'
    path: /readyz?noleader
    port: http
  periodSeconds: 2
  timeoutSeconds: 2
  failureThreshold: 900

readinessProbe:
  httpGet:
    scheme: '{{ include "rqlite.scheme" . | upper }}'
    path: /readyz
    port: http
  periodSeconds: 2
  timeoutSeconds: 2

livenessProbe: {} # if you want one, ask for /readyz?noleader: a restart brings no majority back

config:
  # With users, a login is needed for all but /readyz.  The chart adds _system_rqlite, as whom nodes join, and with
  # serviceMonitor _system_metrics.  Changes are taken up without a restart.
  users: []
  # - {username: app, password: "…", perms: [query, execute]}

  # Passwords of _system_rqlite and _system_metrics. If empty, they are generated once and read back from the cluster.
  # Set them with Argo CD or `helm template`, which cannot read the cluster and would generate new ones on every render.
  systemPasswords:
    rqlite: ""
    metrics: ""

  tls:
    node: # switching it on or off needs all pods stopped
      enabled: null # off, but needs a value once a certificate is given
      secretName: null # of type kubernetes.io/tls; or give cert and key
      cert: ""
      key: ""
      ca: "" # empty: the system's
      verifyServerName: null # a name in the certificate; needed, since nodes first meet by IP address
      mutual: false # needs ca
      insecureSkipVerify: false
    client:
      enabled: null
      secretName: null
      cert: ""
      key: ""
      ca: ""
      mutual: false # needs ca. The kubelet has no certificate, so give the probes an exec, and httpGet: null

  backup: # docs/reference/backup-config.md
    storage:
      accessKeyId: "" # both empty: from the environment
      secretAccessKey: ""
      endpoint: null # Amazon
      forcePathStyle: false
      bucket: rqlite-bucket
      region: us-east-1
      path: backups/rqlite.sqlite.gz
    encryption: # docs/guides/backup.md#encryption
      recipients: [] # public keys (age1...)
      identity: "" # the text of the identity file, or
      secretName: "" # a Secret with the key identity.txt; restart the voters after changing its contents
      allowPlaintext: false # also restore unencrypted backups
    autoBackup:
      enabled: false
      interval: 1h
      vacuum: false
      noCompress: false
      timestamp: null # required, unless the mode is incremental. true keeps every backup; false only the last
      extra: {} # further keys of the file, such as mode: incremental
    autoRestore: # only a new cluster does; it has timestamp, mode and the store of autoBackup
      enabled: false
      timeout: 5m # for each object; null allows any time, but fails after 30 s without progress
      continueOnFailure: false
      extra: {} # such as until: "2026-12-17T14:32:00Z"; remove that after the restore
