{{/* {file: text}.  The keys come by variables, for rqlited would take a $ in them for one. */}}
{{- define "rqlite.backupFiles" -}}
{{- $files := dict }}
{{- $s := .Values.config.backup.storage }}
{{- $sub := dict "access_key_id" "$RQLITE_S3_KEY_ID" "secret_access_key" "$RQLITE_S3_KEY" "endpoint" ($s.endpoint | default "")
      "force_path_style" $s.forcePathStyle "region" $s.region "bucket" (toString $s.bucket) "path" $s.path }}
{{- $common := dict "version" 1 "type" "s3" "sub" $sub }}
{{- with .Values.config.backup.autoBackup }}
  {{- if .enabled }}
    {{- $own := dict "interval" .interval "vacuum" .vacuum "no_compress" .noCompress "timestamp" .timestamp }}
    {{- $_ := set $files "backup.json" (mergeOverwrite $own (deepCopy $common) (.extra | default dict) | toJson) }}
  {{- end }}
{{- end }}
{{- with .Values.config.backup.autoRestore }}
  {{- if .enabled }}
    {{- $own := dict "timeout" .timeout "continue_on_failure" .continueOnFailure }}
    {{- $_ := set $files "restore.json" (mergeOverwrite $own (deepCopy $common) (.extra | default dict) | toJson) }}
  {{- end }}
{{- end }}
{{- toJson $files }}
{{- end }}

{{/* The flags for a certificate: (side in the values, prefix of the flags, values). */}}
{{- define "rqlite.tlsArgs" -}}
{{- $side := index . 0 }}{{ $flag := index . 1 }}{{ $tls := index . 2 }}
{{- $path := $tls.secretName | empty | ternary (printf "/config/sensitive/%s" $side) (printf "/config/%s-tls/tls" $side) }}
- -{{ $flag }}-cert={{ $path }}.crt
- -{{ $flag }}-key={{ $path }}.key
{{- if $tls.ca }}
- -{{ $flag }}-ca-cert=/config/sensitive/{{ $side }}-ca.crt
{{- end }}
{{- if $tls.mutual }}
- -{{ $flag }}-verify-client
{{- end }}
{{- end }}

{{/* The flags of a pool: (top, pool). */}}
{{- define "rqlite.args" -}}
{{- $top := index . 0 }}{{ $pool := index . 1 }}{{ $config := $top.Values.config -}}
- -disco-mode=dns
- '-disco-config={"name":"{{ include "rqlite.fullname" $top }}-headless"}'
{{- if eq $pool.component "voter" }}
- -bootstrap-expect=$(RQLITE_VOTER_REPLICA_COUNT)
- -raft-reap-read-only-node-timeout=30m
{{- if $config.backup.autoBackup.enabled }}
- -auto-backup=/config/sensitive/backup.json
{{- end }}
{{- if $config.backup.autoRestore.enabled }}
- -auto-restore=/config/sensitive/restore.json
{{- end }}
{{- else }}
- -raft-non-voter
- -raft-cluster-remove-shutdown
{{- end }}
{{- if $config.users }}
- -auth=/config/sensitive/users.json
- -join-as=_system_rqlite
{{- end }}
{{- if $config.tls.client.enabled }}
{{- include "rqlite.tlsArgs" (list "client" "http" $config.tls.client) }}
{{- end }}
{{- with $config.tls.node }}
{{- if .enabled }}
{{- include "rqlite.tlsArgs" (list "node" "node" .) }}
{{- if .insecureSkipVerify }}
- -node-no-verify
{{- else if .verifyServerName }}
- {{ printf "-node-verify-server-name=%s" .verifyServerName | quote }}
{{- else if not (kindIs "string" .verifyServerName) }}
{{- fail "config.tls.node.verifyServerName must be a name in the nodes' certificate: they first meet by IP address" }}
{{- end }}
{{- end }}
{{- end }}
{{- range $pool.v.extraArgs }}
- {{ quote . }}
{{- end }}
{{- end }}

{{/* Before a voter starts.  A pod that were recovered a second time, after the others have gone on, would be a cluster of its own. */}}
{{- define "rqlite.recoverOnce" -}}
set -e
if ! grep -qsF "\"`hostname`\"" /config/peers/peers.json; then
  [ ! -f "$DATA_DIR/raft/recovery" ] || rm -f "$DATA_DIR/raft/peers.json" "$DATA_DIR/raft/recovery"
elif ! cat /config/peers/recovery /config/peers/peers.json | cmp -s - "$DATA_DIR/raft/recovery"; then
  mkdir -p "$DATA_DIR/raft"
  cat /config/peers/peers.json >"$DATA_DIR/raft/peers.json"
  cat /config/peers/recovery /config/peers/peers.json >"$DATA_DIR/raft/recovery"
fi
exec docker-entrypoint.sh "$@"
{{- end }}
