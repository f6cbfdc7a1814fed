{{- if .Values.serviceMonitor.enabled }}
{{- $name := include "rqlite.fullname" . }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "rqlite.labels" . | nindent 4 }}
    {{- with .Values.serviceMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector: # the headless Services: each pod once, ready or not
    matchLabels: {{- include "rqlite.selectorLabels" . | nindent 6 }}
      app.kubernetes.io/component: headless
  endpoints:
    - port: http
      path: /metrics
      scheme: {{ include "rqlite.scheme" . }}
      interval: {{ .Values.serviceMonitor.interval }}
      {{- with .Values.serviceMonitor.tlsConfig }}
      tlsConfig: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- if .Values.config.users }}
      basicAuth:
        username: {name: {{ $name }}, key: metrics-username}
        password: {name: {{ $name }}, key: metrics-password}
      {{- end }}
      relabelings:
        # The rules of deploy/grafana take a job with "rqlite" in its name for a cluster.
        - {action: replace, targetLabel: job, replacement: {{ contains "rqlite" $name | ternary $name (printf "%s-rqlite" $name) }}}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- end }}
