{{- if (.Values.discovery).enabled }}
{{- $labels := include "supercluster.labels" . }}
{{- /* Roles are outside the namespace of the release, so their names include it. */}}
{{- $name := printf "%s:%s:discovery" .Release.Namespace .Release.Name | quote }}
{{- range $namespace := .Values.discovery.namespaces | default (list "") }}
{{- $kind := ternary "ClusterRole" "Role" (empty $namespace) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}
metadata:
  name: {{ $name }}
  {{- with $namespace }}
  namespace: {{ quote . }}
  {{- end }}
  labels: {{ $labels }}
rules:
  - {apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list, watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}Binding
metadata:
  name: {{ $name }}
  {{- with $namespace }}
  namespace: {{ quote . }}
  {{- end }}
  labels: {{ $labels }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: {{ $kind }}, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $.Values.serviceAccountName | default $.Release.Name | quote }}, namespace: {{ quote $.Release.Namespace }}}
{{- end }}
{{- end }}
