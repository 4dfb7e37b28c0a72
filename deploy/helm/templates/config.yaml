{{- /* Pods of the 0.3.0 chart mount this ConfigMap, so it stays unchanged while one of them may exist. */}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}
{{- if $set }}
{{- $old := not (dig "annotations" "servers.supercluster.io/config" "" $set.spec.template.metadata) }}
{{- $data := (lookup "v1" "ConfigMap" .Release.Namespace .Release.Name).data | default dict }}
{{- if and (hasKey $data "server.yaml") (or $old (ne $set.status.currentRevision $set.status.updateRevision)) }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}
  namespace: {{ .Release.Namespace }}
  labels: {{ include "supercluster.labels" . }}
data: {{ toJson $data }}
{{- end }}
{{- end }}
