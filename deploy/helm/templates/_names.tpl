{{- define "rqlite.name" -}}
{{ .Values.nameOverride | default .Chart.Name | trunc 63 | trimSuffix "-" }}
{{- end }}

{{/* Short enough for "-readonly-headless", and for the hash that a StatefulSet adds to its name in a label. */}}
{{- define "rqlite.fullname" -}}
{{- $name := include "rqlite.name" . }}
{{- $both := contains $name .Release.Name | ternary .Release.Name (printf "%s-%s" .Release.Name $name) }}
{{- .Values.fullnameOverride | default $both | trunc 43 | trimSuffix "-" }}
{{- end }}

{{/* A string value, rendered if it is a template: (top, value). A password with a lone pair of braces is not one. */}}
{{- define "rqlite.render" -}}
{{- $text := index . 1 | toString }}
{{- if regexMatch "(?s)[{][{].*[}][}]" $text }}{{ tpl $text (index . 0) }}{{ else }}{{ $text }}{{ end }}
{{- end }}

{{- define "rqlite.scheme" -}}
{{ .Values.config.tls.client.enabled | default false | ternary "https" "http" }}
{{- end }}

{{- define "rqlite.selectorLabels" -}}
app.kubernetes.io/name: {{ include "rqlite.name" . | quote }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "rqlite.labels" -}}
{{ include "rqlite.selectorLabels" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version }}
{{- with .Values.commonLabels }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{/* The voters and, if there are some, the read-only nodes: {"pools": [{name, component, v: their values}]}. */}}
{{- define "rqlite.pools" -}}
{{- $name := include "rqlite.fullname" . }}
{{- $pools := list (dict "name" $name "component" "voter" "v" (omit .Values "readonly" "config")) }}
{{- if gt (int .Values.readonly.replicaCount) 0 }}
  {{- $v := omit .Values "readonly" "config" "ingress" "podDisruptionBudget" }}
  {{- $_ := set $v "service" (omit .Values.service "clusterIP" "nodePort") }}
  {{- range $key, $value := .Values.readonly }}
    {{- $_ := set $v $key $value }}
  {{- end }}
  {{- $pools = append $pools (dict "name" (printf "%s-readonly" $name) "component" "readonly" "v" $v) }}
{{- end }}
{{- toJson (dict "pools" $pools) }}
{{- end }}
