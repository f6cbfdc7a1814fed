apiVersion: apps/v1
kind: Deployment
metadata:
  name: my-app
spec:
  replicas: 2
  strategy:
    type: Recreate # a rolling update would wait for a standby to become ready
  selector:
    matchLabels:
      app: my-app
  template:
    metadata:
      labels:
        app: my-app
    spec:
      automountServiceAccountToken: false
      securityContext:
        # The launcher and the program must be one user.
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app: my-app
      initContainers:
        - name: rqlite-run
          image: rqlited
          imagePullPolicy: IfNotPresent
          command: [cp, -R, /opt/rqlite-run/., /rqlite-run]
          securityContext: &restricted
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: rqlite-run
              mountPath: /rqlite-run
      containers:
        - name: my-app
          image: my-app
          command:
            - /rqlite-run/bin/rqlite-run
            - --nodes=rqlite-svc-internal:4001
            - --app=my-app
            - --dir=/data/app # not the mount point, because the launcher keeps its state in /data/app-rqlite
            - --
          args: [/app/server] # the image's ENTRYPOINT and CMD
          ports:
            - name: http
              containerPort: 8080
          # Only the owner runs the program, so the Service reaches only the owner.
          # A liveness or startup probe of this port would keep restarting the standby.
          readinessProbe:
            tcpSocket:
              port: http
            periodSeconds: 1
            failureThreshold: 1
          securityContext: *restricted
          volumeMounts:
            - name: rqlite-run
              mountPath: /rqlite-run
              readOnly: true
            - name: data
              mountPath: /data
      volumes:
        - name: rqlite-run
          emptyDir: {}
        - name: data # the cluster has the directory, so this need not persist
          emptyDir: {}
---
apiVersion: v1
kind: Service
metadata:
  name: my-app
spec:
  selector:
    app: my-app
  ports:
    - name: http
      port: 80
      targetPort: http
