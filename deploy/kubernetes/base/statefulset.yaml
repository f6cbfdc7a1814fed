apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: rqlite
  labels:
    app: rqlite
spec:
  serviceName: rqlite-svc-internal
  replicas: 3 # before you lower it, read "Scaling" in deploy/kubernetes.md
  podManagementPolicy: Parallel # no pod is ready before a majority is there
  selector:
    matchLabels:
      app: rqlite
  template:
    metadata:
      labels:
        app: rqlite
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # For the hook below, the requests under way, and a leader's handing over.  Most stops take a second after the hook.
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      # Wishes, so that it also runs on one machine.  With three machines or zones, say DoNotSchedule.
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app: rqlite
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app: rqlite
      containers:
        - name: rqlite
          image: rqlited
          imagePullPolicy: IfNotPresent
          args:
            - -bootstrap-expect=3 # stays when the set is scaled: further pods join
            - -disco-mode=dns
            - -disco-config={"name":"rqlite-svc-internal"}
          ports:
            - name: http
              containerPort: 4001
            - name: raft
              containerPort: 4002
          lifecycle:
            preStop: # until the Service sends no more clients here
              exec:
                command: [sleep, "5"]
          startupProbe:
            httpGet:
              path: /readyz?noleader
              port: http
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 900
          readinessProbe:
            httpGet:
              path: /readyz
              port: http
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 3
          livenessProbe: # never without noleader: a restart brings no majority back
            httpGet:
              path: /readyz?noleader
              port: http
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # The database is in memory unless you add -on-disk.  This and the volume are for 250 MB of data: see "Sizing" in
          # docs/guides/sizing.md.  Keep a limit: near it a node refuses writes, and without one it is evicted.
          # Without a CPU limit, a node starts threads for all of the host's CPUs; the argument -cpus=4 starts fewer.
          resources:
            requests:
              cpu: 100m
              memory: 768Mi
            limits:
              memory: 768Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: rqlite-file
              mountPath: /rqlite/file
  volumeClaimTemplates:
    - metadata:
        name: rqlite-file
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 1Gi
