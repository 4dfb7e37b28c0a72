{{- if .Values.serviceMonitor.enabled }}
{{- $token := .Values.serviceMonitor.tokenSecret }}
{{- $secret := .Values.serviceMonitor.tlsSecret | default (ternary (include "supercluster.tlsSecret" .) "" (not (empty $token))) }}
{{- $secret = required "serviceMonitor.tlsSecret or serviceMonitor.tokenSecret is required: /metrics requires the role reader" $secret | quote }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ .Release.Name }}
  namespace: {{ .Release.Namespace }}
  labels: {{ merge (include "supercluster.labels" . | fromYaml) .Values.serviceMonitor.labels | toJson }}
spec:
  selector:
    matchLabels: {{ include "supercluster.labels" . }}
  endpoints:
    # Only the headless service has this port, so each pod is scraped once, ready or not.
    - port: metrics
      scheme: https
      interval: {{ .Values.serviceMonitor.interval }}
      # Traffic metrics have their own namespace and service labels.
      honorLabels: true
      relabelings:
        - {targetLabel: job, replacement: {{ quote .Values.region }}}
        # The alert rules recognize a node by `instance`. The default, the pod's address, changes when the pod is recreated.
        - {sourceLabels: [__meta_kubernetes_pod_name], targetLabel: instance}
      tlsConfig:
        serverName: {{ .Release.Name }}.{{ .Release.Namespace }}.svc
        ca: {secret: {name: {{ $secret }}, key: ca.crt}}
      {{- if not $token }}
        cert: {secret: {name: {{ $secret }}, key: tls.crt}}
        keySecret: {name: {{ $secret }}, key: tls.key}
      {{- else }}
      authorization:
        credentials: {name: {{ quote $token }}, key: token}
      {{- end }}
{{- end }}
