{{- define "supercluster.validatePod" -}}
{{- /* An injected sidecar would keep the Job running, so it takes only the annotations that turn something off. */}}
{{- $annotations := dict "servers.supercluster.io/config" (include "supercluster.config" .) }}
{{- range $key, $value := .Values.podAnnotations }}{{ if has $value (list "false" "disabled") }}{{ $_ := set $annotations $key $value }}{{ end }}{{ end }}
{{- /* Hooks can run before the objects that the variables refer to exist. */}}
{{- $values := deepCopy .Values }}
{{- range $values.env }}{{ with or (.valueFrom).secretKeyRef (.valueFrom).configMapKeyRef }}{{ $_ := set . "optional" true }}{{ end }}{{ end -}}
metadata:
  labels: {app.kubernetes.io/name: supercluster-validate, app.kubernetes.io/instance: {{ quote .Release.Name }}}
  annotations: {{ toJson $annotations }}
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  enableServiceLinks: false
  imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
  nodeSelector: {{ toJson .Values.nodeSelector }}
  tolerations: {{ toJson .Values.tolerations }}
  securityContext: {runAsNonRoot: true, runAsUser: 65532, runAsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
  containers:
    - name: validate
      image: {{ quote .Values.image }}
      command: [supercluster-controller, servers, validate]
      terminationMessagePolicy: FallbackToLogsOnError
      env:
        - {name: POD, value: {{ .Release.Name }}-0}
        {{- include "supercluster.serverEnv" (dict "Release" .Release "Values" $values) | nindent 8 }}
      securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
      resources: {requests: {cpu: 10m, memory: 64Mi}, limits: {cpu: "1", memory: 256Mi}}
      volumeMounts: [{name: tmp, mountPath: /tmp}]
  volumes: [{name: tmp, emptyDir: {}}]
{{- end }}
{{- $pod := include "supercluster.validatePod" . -}}
# Checks that the new image runs and accepts the new configuration, before any server gets them.
apiVersion: batch/v1
kind: Job
metadata:
  # kubectl apply cannot change the pod of a Job.
  name: {{ trunc 45 .Release.Name }}-validate-{{ sha256sum $pod | trunc 8 }}
  namespace: {{ .Release.Namespace }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-weight: "-20"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 280
  ttlSecondsAfterFinished: 600
  template:
    {{- $pod | nindent 4 }}
