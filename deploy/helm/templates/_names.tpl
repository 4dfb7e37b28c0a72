{{- define "supercluster.labels" -}}
{app.kubernetes.io/name: supercluster, app.kubernetes.io/instance: {{ .Release.Name | quote }}}
{{- end }}

{{- define "supercluster.domain" -}}
{{ .Release.Name }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "supercluster.gatewayLabels" -}}
{app.kubernetes.io/name: supercluster-gateway, app.kubernetes.io/instance: {{ .Release.Name | quote }}}
{{- end }}

{{- define "supercluster.setupLabels" -}}
{app.kubernetes.io/name: supercluster-setup, app.kubernetes.io/instance: {{ .Release.Name | quote }}}
{{- end }}

{{- /* Not empty if the chart issues the certificates, by itself or through cert-manager. */}}
{{- define "supercluster.generated" -}}
{{ if not .Values.tlsSecret }}true{{ end }}
{{- end }}

{{- define "supercluster.tlsSecret" -}}
{{ .Values.tlsSecret | default (printf "%s-tls" .Release.Name) }}
{{- end }}

{{- /* Empty if the region has no key file. A release with its own tlsSecret gets neither a key nor an identity from the chart. */}}
{{- define "supercluster.keySecret" -}}
{{- $kms := ((.Values.config).secrets).kms | default dict }}
{{- if .Values.keySecret }}{{ .Values.keySecret }}
{{- else if and (not .Values.tlsSecret) (or (not $kms) (get $kms "decrypt-only")) }}{{ .Release.Name }}-key
{{- end }}
{{- end }}

{{- define "supercluster.identitySecret" -}}
{{- if .Values.federation.identitySecret }}{{ .Values.federation.identitySecret }}
{{- else if not .Values.tlsSecret }}{{ .Release.Name }}-identity
{{- end }}
{{- end }}

{{- /* The gRPC addresses of the voters. Unlike the Service, they also work without a leader. */}}
{{- define "supercluster.servers" -}}
{{- range $i := until (int .Values.replicas) }}{{ if $i }},{{ end }}{{ $.Release.Name }}-{{ $i }}.{{ include "supercluster.domain" $ }}:8502{{ end }}
{{- end }}

{{- /* Other regions reach each server at POD.DOMAIN. */}}
{{- define "supercluster.federationDomain" -}}
{{- if .Values.federation.domain }}{{ .Values.federation.domain }}
{{- else if (.Values.federation.service).enabled }}{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- else }}{{ include "supercluster.domain" . }}
{{- end }}
{{- end }}

{{- /* The names in each certificate that the chart issues, by Secret. */}}
{{- define "supercluster.certificates" -}}
{{- $release := .Release.Name }}
{{- $namespace := .Release.Namespace }}
{{- $names := list }}
{{- range list (printf ".%s.svc" $namespace) (printf ".%s.svc.%s" $namespace .Values.clusterDomain) (printf ".%s" $namespace) }}
{{- $names = concat $names (list (print $release .) (print "*." $release "-nodes" .)) }}
{{- end }}
{{- /* OpenSSL does not accept the wildcard *.RELEASE-nodes, so list the largest number of voters. */}}
{{- range until 7 }}{{ $names = append $names (printf "%s-%d.%s-nodes" $release . $release) }}{{ end }}
{{ $release }}-tls: {{ concat $names (list $release "localhost" "127.0.0.1") ((.Values.certificates).extraNames | default list) | uniq | toJson }}
{{ $release }}-admin: [ops]
{{- if (.Values.controller).enabled }}
{{ $release }}-controller: [controller]
{{- end }}
{{- end }}
