{{- $name := include "rqlite.fullname" . }}
{{- range $pool := (include "rqlite.pools" . | fromJson).pools }}
{{- $budget := $pool.v.podDisruptionBudget }}
{{- if and (not $budget) (eq $pool.component "voter") }}
  {{- $budget = dict "maxUnavailable" (max 1 (div (sub (int $pool.v.replicaCount) 1) 2)) }}
{{- end }}
{{- with $budget }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $pool.name }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "rqlite.labels" $ | nindent 4 }}
spec: {{- toYaml . | nindent 2 }}
  selector:
    matchLabels: {{- include "rqlite.selectorLabels" $ | nindent 6 }}
      app.kubernetes.io/component: {{ $pool.component }}
{{- end }}
{{- end }}
{{- if .Values.networkPolicy.enabled }}
---
# Only the pods themselves, and C clients if enabled, may reach the port between nodes.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "rqlite.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "rqlite.selectorLabels" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports:
        - port: 4001
    - from:
        - podSelector:
            matchLabels: {{- include "rqlite.selectorLabels" . | nindent 14 }}
        {{- if .Values.networkPolicy.cClients }}
        - podSelector:
            matchLabels: {rqlite-c-client: "true"}
        {{- end }}
      ports:
        - port: 4002
{{- end }}
{{- if .Values.serviceAccount.create }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ .Values.serviceAccount.name | default $name | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "rqlite.labels" . | nindent 4 }}
  {{- with .Values.serviceAccount.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}
