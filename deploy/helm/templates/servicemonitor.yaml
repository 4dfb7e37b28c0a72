{{- if .Values.serviceMonitor.enabled }}
{{- $secret := required "serviceMonitor.tlsSecret is missing: /metrics needs the certificate of a reader" .Values.serviceMonitor.tlsSecret | quote }}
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
      # Metrics of traffic have labels namespace and service of their own.
      honorLabels: true
      relabelings:
        - {targetLabel: job, replacement: {{ quote .Values.region }}}
        # The alert rules recognize a node by `instance`. The default, the pod's address, changes when the pod is recreated.
        - {sourceLabels: [__meta_kubernetes_pod_name], targetLabel: instance}
      tlsConfig:
        serverName: {{ .Release.Name }}.{{ .Release.Namespace }}.svc
        ca: {secret: {name: {{ $secret }}, key: ca.crt}}
        cert: {secret: {name: {{ $secret }}, key: tls.crt}}
        keySecret: {name: {{ $secret }}, key: tls.key}
{{- end }}
