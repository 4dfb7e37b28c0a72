apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}
  namespace: {{ .Release.Namespace }}
  labels: {{ include "supercluster.labels" . }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{ include "supercluster.labels" . }}
    matchExpressions: [{key: app.kubernetes.io/component, operator: NotIn, values: [replica]}]
{{- if (.Values.readReplicas).replicas }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}-replica
  namespace: {{ .Release.Namespace }}
  labels: {{ include "supercluster.labels" . }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{ include "supercluster.labels" . }}
    matchExpressions: [{key: app.kubernetes.io/component, operator: In, values: [replica]}]
{{- end }}
