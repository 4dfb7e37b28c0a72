{{- define "supercluster.config" -}}
{{- $service := printf "%s.%s" .Release.Name .Release.Namespace -}}
region: {{ .Values.region | quote }}
# A subdirectory of the volume is owned by the server's user.
data-dir: /var/lib/supercluster/data
members:
  {{- range until (int .Values.replicas) }}
  {{ $.Release.Name }}-{{ . }}: {{ $.Release.Name }}-{{ . }}.{{ include "supercluster.domain" $ }}:8300
  {{- end }}
listen: {http: ":8500", grpc: ":8502", dns: ":8600", raft: ":8300", federation: ":8302", probe: ":8303"{{ if .Values.vaultAPI }}, vault: ":8200"{{ end }}{{ if .Values.etcdAPI }}, etcd: ":2379"{{ end }}}
http: {hosts: [{{ .Release.Name | quote }}, {{ $service }}, {{ $service }}.svc, {{ $service }}.svc.{{ .Values.clusterDomain }}]}
tls: {cert: /secrets/tls/tls.crt, key: /secrets/tls/tls.key, client-ca: /secrets/tls/ca.crt}
{{- if .Values.federation.identitySecret }}
identity: {dir: /secrets/identity}
{{- end }}
{{- if (.Values.auditStorage).size }}
audit: {dir: /var/log/supercluster/audit}
{{- end }}
{{- if .Values.keySecret }}
secrets: {key: /secrets/key/secrets.key}
{{- end }}
{{- if (.Values.discovery).enabled }}
discovery: {in-cluster: true}
{{- end }}
{{- if .Values.backupSecret }}
backup: {credentials: /secrets/backup/s3.ini}
{{- end }}
{{- end -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}
  namespace: {{ .Release.Namespace }}
  labels: {{ include "supercluster.labels" . }}
data:
  server.yaml: |
    {{- mergeOverwrite (include "supercluster.config" . | fromYaml) .Values.config | toYaml | nindent 4 }}
