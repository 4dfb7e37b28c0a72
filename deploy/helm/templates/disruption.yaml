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
