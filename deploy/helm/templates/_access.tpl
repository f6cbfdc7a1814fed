{{/* "true" if a pool's extraArgs have the flag: (pool, name of the flag). */}}
{{- define "rqlite.hasFlag" -}}
{{- $pattern := printf "(?m)^--?%s(=.|$)" (index . 1) }}
{{- if regexMatch $pattern ((index . 0).v.extraArgs | default list | join "\n") }}true{{ end }}
{{- end }}

{{/* Refuse values that admit strangers. */}}
{{- define "rqlite.checkAccess" -}}
{{- $tls := .Values.config.tls }}
{{- range $key, $_ := pick .Values "users" "tls" "backup" }}
  {{- fail (printf "%s belongs under config" $key) }}
{{- end }}
{{- range .Values.config.users }}
  {{- if and (eq (toString .username) "*") .password }}
    {{- fail "config.users: * stands for everyone, and takes no password" }}
  {{- end }}
{{- end }}
{{- range $side, $own := pick $tls "node" "client" }}
  {{- if and (not (kindIs "bool" $own.enabled)) (or $own.mutual $own.cert $own.secretName) }}
    {{- fail (printf "config.tls.%s has settings, so it needs enabled: true or false" $side) }}
  {{- end }}
{{- end }}
{{- range $pool := (include "rqlite.pools" . | fromJson).pools }}
  {{- range $side, $prefix := dict "node" "node" "client" "http" }}
    {{- $own := get $tls $side }}
    {{- if and $own.enabled $own.mutual (not $own.ca) (not (include "rqlite.hasFlag" (list $pool (printf "%s-ca-cert" $prefix)))) }}
      {{- fail (printf "config.tls.%s.mutual needs ca: without it, any certificate from a public authority is admitted" $side) }}
    {{- end }}
  {{- end }}
  {{- /* Client certificates protect a Service, but not an ingress, which presents its own. */}}
  {{- $isExternal := has ($pool.v.service | default dict).type (list "NodePort" "LoadBalancer") }}
  {{- $isOpen := or ($pool.v.ingress | default dict).enabled (and $isExternal (not (and $tls.client.enabled $tls.client.mutual))) }}
  {{- if and $isOpen (not $.Values.config.users) (not (include "rqlite.hasFlag" (list $pool "auth"))) }}
    {{- fail "an ingress, NodePort or LoadBalancer needs config.users; to admit everyone, add {username: '*', perms: [all]}" }}
  {{- end }}
{{- end }}
{{- end }}
