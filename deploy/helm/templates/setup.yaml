{{- /* Only this check uses lookup, which finds nothing under `helm template`. */}}
{{- range $kind, $value := dict "key" "keySecret" "identity" "federation.identitySecret" }}
{{- if and $.Release.IsUpgrade (not (include (printf "supercluster.%sSecret" $kind) $)) }}
{{- $name := printf "%s-%s" $.Release.Name $kind }}
{{- if eq (dig "metadata" "labels" "app.kubernetes.io/managed-by" "" (lookup "v1" "Secret" $.Release.Namespace $name)) "supercluster-setup" }}
{{- fail (printf "the servers would lose their generated %s: set %s=%s, or delete that Secret if the region no longer needs it" $kind $value $name) }}
{{- end }}
{{- end }}
{{- end }}

{{- with $secrets := include "supercluster.setupSecrets" . | fromYaml }}
{{- $args := list (print "--namespace=" $.Release.Namespace) (print "--release=" $.Release.Name) (print "--region=" (($.Values.config).region | default $.Values.region)) }}
{{- range $flag, $name := $secrets }}{{ $args = append $args (printf "--%s=%s" $flag $name) }}{{ end }}
{{- $rules := list (dict "apiGroups" (list "") "resources" (list "secrets") "verbs" (list "get") "resourceNames" (values $secrets | sortAlpha)) }}
{{- if $secrets.ca }}
{{- $certificates := include "supercluster.certificates" $ | fromYaml }}
{{- range $name, $names := $certificates }}{{ $args = append $args (printf "--certificate=%s=%s" $name (join "," $names)) }}{{ end }}
{{- $args = append $args (printf "--lifetime=%dh" (mul 24 (($.Values.certificates).days | default 365))) }}
{{- $rules = append $rules (dict "apiGroups" (list "") "resources" (list "secrets") "verbs" (list "get" "update") "resourceNames" (keys $certificates | sortAlpha)) }}
{{- end }}

{{- $name := print $.Release.Name "-setup" }}
{{- $hook := dict "helm.sh/hook" "pre-install,pre-upgrade" "helm.sh/hook-weight" "-11" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{- $create := dict "apiGroups" (list "") "resources" (list "secrets") "verbs" (list "create") }}
{{- $volumes := dict "apiGroups" (list "") "resources" (list "persistentvolumeclaims") "verbs" (list "list") }}
{{- $restore := not (empty ($.Values.restore).from) }}
{{ include "supercluster.setupAccount" (dict "root" $ "name" $name "annotations" $hook "rules" (concat $rules (list $create $volumes))) }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace }}
  labels: {{ include "supercluster.setupLabels" $ }}
  annotations: {{ merge (dict "helm.sh/hook-weight" "-10" "helm.sh/hook-output-log-policy" "hook-failed") $hook | toJson }}
spec:
  ttlSecondsAfterFinished: 3600
  {{- include "supercluster.setupJob" (dict "root" $ "name" $name "args" (append $args (printf "--restore=%t" $restore))) | nindent 2 }}
---
{{- /* The name of a CronJob has at most 52 characters. */}}
{{- $name = print (trunc 46 $.Release.Name) "-renew" }}
{{ include "supercluster.setupAccount" (dict "root" $ "name" $name "annotations" dict "rules" $rules) }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace }}
  labels: {{ include "supercluster.setupLabels" $ }}
spec:
  schedule: "17 3 * * *"
  concurrencyPolicy: Forbid
  startingDeadlineSeconds: 86400
  successfulJobsHistoryLimit: 1
  jobTemplate:
    spec:
      {{- include "supercluster.setupJob" (dict "root" $ "name" $name "args" (append $args "--renew")) | nindent 6 }}
{{- end }}
