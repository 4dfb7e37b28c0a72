{{- define "supercluster.labels" -}}
{app.kubernetes.io/name: supercluster, app.kubernetes.io/instance: {{ .Release.Name | quote }}}
{{- end }}

{{- define "supercluster.domain" -}}
{{ .Release.Name }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "supercluster.gatewayLabels" -}}
{app.kubernetes.io/name: supercluster-gateway, app.kubernetes.io/instance: {{ .Release.Name | quote }}}
{{- end }}
