{{- $name := include "rqlite.fullname" . }}
{{- $config := .Values.config }}
{{- $backup := include "rqlite.backupFiles" . }}
{{- /* Probes that were written for rqlite's chart name these.  None needs a login here. */}}
{{- $_ := set .Release "rqlite" (dict "probeUser" "" "probePassword" "" "probeBasicAuthHeader" "") }}
{{- range $pool := (include "rqlite.pools" . | fromJson).pools }}
{{- $v := $pool.v }}
{{- $voter := eq $pool.component "voter" }}
{{- $backsUp := and $voter (ne $backup "{}") }}
{{- $persistence := $v.persistence | default dict }}
{{- $keeps := dig "enabled" true $persistence }}
{{- $selector := printf "%s\napp.kubernetes.io/component: %s" (include "rqlite.selectorLabels" $) $pool.component }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $pool.name }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "rqlite.labels" $ | nindent 4 }}
spec:
  serviceName: {{ $pool.name }}-headless
  replicas: {{ int $v.replicaCount }}
  podManagementPolicy: Parallel
  {{- with $v.updateStrategy }}
  updateStrategy: {{- tpl (toYaml .) $ | nindent 4 }}
  {{- end }}
  selector:
    matchLabels: {{- $selector | nindent 6 }}
  template:
    metadata:
      labels: {{- $selector | nindent 8 }}
        {{- with merge (dict) ($v.podLabels | default dict) ($.Values.commonLabels | default dict) }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- $annotations := deepCopy ($v.podAnnotations | default dict) }}
      {{- if $backsUp }}{{/* these files are read at the start alone */}}
        {{- $_ := set $annotations "checksum/backup" (toJson $config.backup | sha256sum) }}
      {{- end }}
      {{- with $annotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ int ($v.terminationGracePeriodSeconds | default 60) }}
      {{- with $.Values.serviceAccount.name | default ($.Values.serviceAccount.create | ternary $name "") }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      {{- with $v.priorityClassName }}
      priorityClassName: {{ quote . }}
      {{- end }}
      {{- with $.Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ kindIs "string" . | ternary (dict "name" .) . | pluck "name" | first | quote }}
        {{- end }}
      {{- end }}
      {{- with $v.podSecurityContext }}
      securityContext: {{- tpl (toYaml .) $ | nindent 8 }}
      {{- end }}
      {{- range $key := list "nodeSelector" "tolerations" "affinity" "topologySpreadConstraints" }}
      {{- with get $v $key }}
      {{ $key }}: {{- tpl (toYaml .) $ | nindent 8 }}
      {{- end }}
      {{- end }}
      {{- if not $v.topologySpreadConstraints }}
      topologySpreadConstraints:
        {{- range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
        - topologyKey: {{ . }}
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- $selector | nindent 14 }}
        {{- end }}
      {{- end }}
      containers:
        - name: rqlite
          image: {{ printf "%s:%s" $.Values.image.repository (toString ($.Values.image.tag | default $.Chart.AppVersion)) | quote }}
          {{- with $.Values.image.pullPolicy }}
          imagePullPolicy: {{ . }}
          {{- end }}
          {{- if $voter }}
          command:
            - /bin/sh
            - -c
            - | {{- include "rqlite.recoverOnce" $ | nindent 14 }}
            - rqlite
          {{- end }}
          args: {{- include "rqlite.args" (list $ $pool) | nindent 12 }}
          env:
            - {name: DATA_DIR, value: /rqlite}
            {{- if $voter }}
            - name: RQLITE_VOTER_REPLICA_COUNT
              valueFrom: {configMapKeyRef: {name: {{ $name }}-peers, key: count}}
            {{- end }}
            {{- if $backsUp }}
            - name: RQLITE_S3_KEY_ID
              valueFrom: {secretKeyRef: {name: {{ $name }}, key: s3-key-id}}
            - name: RQLITE_S3_KEY
              valueFrom: {secretKeyRef: {name: {{ $name }}, key: s3-key}}
            {{- end }}
            {{- with $v.extraEnv }}
            {{- include "rqlite.render" (list $ (toYaml .)) | nindent 12 }}
            {{- end }}
          ports:
            - {name: http, containerPort: 4001}
            - {name: raft, containerPort: 4002}
          lifecycle:
            preStop: # until the Service sends no more clients here
              exec:
                command: [sleep, "5"]
          {{- range $key := list "startupProbe" "readinessProbe" "livenessProbe" }}
          {{- with get $v $key }}
          {{- if and $config.tls.client.enabled $config.tls.client.mutual .httpGet }}
          {{- fail (printf "with config.tls.client.mutual the kubelet cannot probe by HTTP: set %s.httpGet to null, and give it an exec" $key) }}
          {{- end }}
          {{ $key }}: {{- tpl (toYaml .) $ | nindent 12 }}
          {{- end }}
          {{- end }}
          {{- range $key := list "resources" "securityContext" }}
          {{- with get $v $key }}
          {{ $key }}: {{- tpl (toYaml .) $ | nindent 12 }}
          {{- end }}
          {{- end }}
          {{- $secrets := dict "sensitive" $name }}
          {{- if $.Values.extraFiles }}
            {{- $_ := set $secrets "extra" (printf "%s-extra" $name) }}
          {{- end }}
          {{- with and $backsUp (get ($config.backup.encryption | default dict) "secretName") }}
            {{- $_ := set $secrets "backup-identity" . }}
          {{- end }}
          {{- range $side, $tls := pick $config.tls "node" "client" }}
            {{- if and $tls.enabled $tls.secretName }}
              {{- $_ := set $secrets (printf "%s-tls" $side) $tls.secretName }}
            {{- end }}
          {{- end }}
          volumeMounts:
            - {name: storage, mountPath: /rqlite}
            - {name: peers, mountPath: /config/peers, readOnly: true}
            {{- range $volume, $_ := $secrets }}
            - {name: {{ $volume }}, mountPath: /config/{{ $volume }}, readOnly: true}
            {{- end }}
      volumes:
        - name: peers
          configMap: {name: {{ $name }}-peers}
        {{- range $volume, $secret := $secrets }}
        - name: {{ $volume }}
          secret: {secretName: {{ quote $secret }}}
        {{- end }}
        {{- if not $keeps }}
        - name: storage
          emptyDir: {}
        {{- end }}
  {{- if $keeps }}
  volumeClaimTemplates:
    - metadata:
        name: storage
      spec:
        accessModes: {{ $persistence.accessModes | default (list "ReadWriteOnce") | toJson }}
        {{- if kindIs "string" $persistence.storageClassName }}
        storageClassName: {{ quote $persistence.storageClassName }}
        {{- end }}
        resources:
          requests:
            storage: {{ $persistence.size | default "10Gi" | quote }}
  {{- end }}
{{- end }}
