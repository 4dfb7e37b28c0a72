{{- /* The Secrets that `supercluster-controller setup` creates once or checks, by flag. */}}
{{- define "supercluster.setupSecrets" -}}
{{- if include "supercluster.generated" . }}
{{- if not ((.Values.certificates).issuerRef).name }}
ca: {{ .Release.Name }}-ca
{{- end }}
{{- if and (not .Values.keySecret) (include "supercluster.keySecret" .) }}
key: {{ include "supercluster.keySecret" . }}
{{- else if not .Values.keySecret }}
dropped-key: {{ .Release.Name }}-key
{{- end }}
{{- if not .Values.federation.identitySecret }}
identity: {{ include "supercluster.identitySecret" . }}
{{- end }}
{{- end }}
{{- end }}

{{- /* A service account and its role. Takes root, name, annotations and rules. */}}
{{- define "supercluster.setupAccount" -}}
{{- $labels := include "supercluster.setupLabels" .root | fromYaml }}
{{- $metadata := dict "name" .name "namespace" .root.Release.Namespace "labels" $labels "annotations" .annotations | toJson -}}
apiVersion: v1
kind: ServiceAccount
metadata: {{ $metadata }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{ $metadata }}
rules: {{ toJson .rules }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{ $metadata }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ .name }}}
subjects:
  - {kind: ServiceAccount, name: {{ .name }}, namespace: {{ quote .root.Release.Namespace }}}
{{- end }}

{{- /* The specification of a Job that runs `supercluster-controller setup`. Takes root, name and args. */}}
{{- define "supercluster.setupJob" -}}
{{- $values := .root.Values -}}
backoffLimit: 2
activeDeadlineSeconds: 900
# Exit code 2 means that the operator must act, so another attempt would fail too.
podFailurePolicy:
  rules: [{action: FailJob, onExitCodes: {operator: In, values: [2]}}]
template:
  metadata:
    labels: {{ include "supercluster.setupLabels" .root }}
    annotations: {{ merge (dict "supercluster.io/inject" "false") (($values.setup).podAnnotations | default dict) | toJson }}
  spec:
    restartPolicy: Never
    serviceAccountName: {{ .name }}
    enableServiceLinks: false
    imagePullSecrets: {{ toJson $values.imagePullSecrets }}
    nodeSelector: {{ toJson $values.nodeSelector }}
    tolerations: {{ toJson $values.tolerations }}
    priorityClassName: {{ quote $values.priorityClassName }}
    securityContext: {runAsNonRoot: true, runAsUser: 65532, runAsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
    containers:
      - name: setup
        image: {{ quote $values.image }}
        command: [supercluster-controller, setup]
        args: {{ toJson .args }}
        terminationMessagePolicy: FallbackToLogsOnError
        securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
        resources:
          requests: {cpu: 50m, memory: 64Mi}
          limits: {cpu: "1", memory: 256Mi}
        volumeMounts: [{name: tmp, mountPath: /tmp}]
    volumes: [{name: tmp, emptyDir: {medium: Memory, sizeLimit: 1Mi}}]
{{- end }}
