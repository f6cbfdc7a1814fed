apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: rqlite-readonly
  labels:
    app: rqlite-readonly
spec:
  serviceName: rqlite-svc-readonly-internal
  replicas: 2
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app: rqlite-readonly
  template:
    metadata:
      labels:
        app: rqlite-readonly
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app: rqlite-readonly
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app: rqlite-readonly
      containers:
        - name: rqlite
          image: rqlited
          imagePullPolicy: IfNotPresent
          args:
            - -raft-non-voter
            - -raft-cluster-remove-shutdown
            - -disco-mode=dns
            - -disco-config={"name":"rqlite-svc-internal"}
          ports:
            - name: http
              containerPort: 4001
            - name: raft
              containerPort: 4002
          lifecycle:
            preStop:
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
          livenessProbe:
            httpGet:
              path: /readyz?noleader
              port: http
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          resources: # as those of the voters: each node has all data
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
