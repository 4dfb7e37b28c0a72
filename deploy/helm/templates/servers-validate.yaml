{{- define "supercluster.validatePod" -}}
metadata:
  labels: {app.kubernetes.io/name: supercluster-validate, app.kubernetes.io/instance: {{ quote .Release.Name }}}
  annotations: {{ merge (dict "servers.supercluster.io/config" (include "supercluster.config" .)) .Values.podAnnotations | toJson }}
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
        {{- include "supercluster.serverEnv" . | nindent 8 }}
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
  activeDeadlineSeconds: 600
  ttlSecondsAfterFinished: 600
  template:
    {{- $pod | nindent 4 }}
