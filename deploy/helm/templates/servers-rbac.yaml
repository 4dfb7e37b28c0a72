{{- $labels := include "supercluster.labels" . }}
{{- $name := .Release.Name }}
{{- if not .Values.serviceAccountName }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{ $labels }}
---
{{- end }}
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}-servers
  namespace: {{ .Release.Namespace }}
  labels: {{ $labels }}
rules:
  - {apiGroups: [""], resources: [configmaps], resourceNames: [{{ $name }}-region], verbs: [get, create, patch, update]}
  - {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [list]}
  - {apiGroups: [""], resources: [namespaces], resourceNames: [{{ quote .Release.Namespace }}], verbs: [get]}
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ quote $name }}, {{ $name }}-replica], verbs: [get]}
  - {apiGroups: [rbac.authorization.k8s.io], resources: [roles], resourceNames: [{{ $name }}-servers], verbs: [get]}
  # These are all the names that a member can have, including those that are leaving.
  - apiGroups: [""]
    resources: [pods]
    resourceNames: [{{ range until 16 }}{{ if . }}, {{ end }}{{ $name }}-{{ . }}, {{ $name }}-replica-{{ . }}{{ end }}]
    verbs: [get, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}-servers
  namespace: {{ .Release.Namespace }}
  labels: {{ $labels }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-servers}
subjects:
  - {kind: ServiceAccount, name: {{ .Values.serviceAccountName | default .Release.Name | quote }}, namespace: {{ quote .Release.Namespace }}}
