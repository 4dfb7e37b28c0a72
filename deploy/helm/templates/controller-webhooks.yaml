{{- /* The API server evaluates the selector and the conditions, so exempt pods start while the controller is down. */}}
{{- define "supercluster.webhookScope" -}}
admissionReviewVersions: [v1]
sideEffects: None
timeoutSeconds: 10
namespaceSelector:
  matchExpressions:
    - {key: supercluster.io/inject, operator: In, values: [{{ quote .Values.controller.injectValue }}]}
    - {key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system]}
matchConditions:
  - name: not-opted-out
    expression: >-
      request.operation != 'CREATE' || object.metadata.?annotations[?'supercluster.io/inject'].orValue('') != 'false'
  - name: not-supercluster
    expression: >-
      request.namespace != '{{ .Release.Namespace }}' ||
      !object.metadata.?labels[?'app.kubernetes.io/name'].orValue('').startsWith('supercluster')
{{- end }}

{{- if (.Values.controller).enabled }}
{{- $name := printf "%s-controller" .Release.Name }}
{{- $labels := include "supercluster.controllerLabels" . }}
{{- /* With other values, new pods would be outside their policies. The record outlasts an uninstallation. */}}
{{- $scope := pick .Values.controller "tenant" "clusterName" "injectValue" }}
{{- $installed := lookup "admissionregistration.k8s.io/v1" "ValidatingWebhookConfiguration" "" (print $name "." .Release.Namespace) }}
{{- $before := dig "metadata" "annotations" "supercluster.io/scope" "{}" $installed | fromJson }}
{{- range $key, $value := $before }}{{ if ne $value (get $scope $key) }}
{{- range (lookup "v1" "Namespace" "" "").items }}{{ if eq (dig "labels" "supercluster.io/inject" "" .metadata) $before.injectValue }}
{{- fail (printf "controller.%s must stay %q while the namespace %s is in the mesh; see docs/kubernetes/injection.md" $key $value .metadata.name) }}
{{- end }}{{ end }}
{{- end }}{{ end }}
{{- /* Nothing would write the policies for Services to the new tenant. */}}
{{- if and $before.tenant (ne $before.tenant $scope.tenant) (not .Values.controller.customResources) }}
{{- range $kind := list "Access" "Limit" "WAF" }}
{{- if $.Capabilities.APIVersions.Has (printf "supercluster.io/v1alpha1/%sPolicy" $kind) }}
{{- range (lookup "supercluster.io/v1alpha1" (print $kind "Policy") "" "").items }}
{{- $policy := printf "%sPolicy %s/%s" $kind .metadata.namespace .metadata.name }}
{{- fail (printf "without controller.customResources, controller.tenant must stay %q while the %s exists" $before.tenant $policy) }}
{{- end }}{{ end }}{{ end }}
{{- end }}
# The controller stores its serving certificate here, and sets caBundle in both configurations.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-webhook
  namespace: {{ .Release.Namespace }}
  labels: {{ $labels }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata:
  name: {{ $name }}.{{ .Release.Namespace }}
  labels: {{ $labels }}
webhooks:
  - name: inject.supercluster.io
    clientConfig:
      service: {name: {{ $name }}, namespace: {{ quote .Release.Namespace }}, path: /inject}
    reinvocationPolicy: IfNeeded
    rules:
      - {apiGroups: [""], apiVersions: [v1], resources: [pods], operations: [CREATE], scope: Namespaced}
    failurePolicy: Fail
    {{- include "supercluster.webhookScope" . | nindent 4 }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: {{ $name }}.{{ .Release.Namespace }}
  labels: {{ $labels }}
  annotations:
    # Otherwise, pods in labelled namespaces would start unprotected between an uninstallation and the next installation.
    helm.sh/resource-policy: keep
    supercluster.io/scope: {{ toJson $scope | quote }}
webhooks:
  - name: verify.supercluster.io
    clientConfig:
      service: {name: {{ $name }}, namespace: {{ quote .Release.Namespace }}, path: /verify}
    rules:
      - {apiGroups: [""], apiVersions: [v1], resources: [pods], operations: [CREATE], scope: Namespaced}
      - {apiGroups: [""], apiVersions: [v1], resources: [pods/ephemeralcontainers], operations: [UPDATE], scope: Namespaced}
    failurePolicy: Fail
    {{- include "supercluster.webhookScope" . | nindent 4 }}
  - name: services.supercluster.io
    clientConfig:
      service: {name: {{ $name }}, namespace: {{ quote .Release.Namespace }}, path: /verify-service}
    rules:
      - {apiGroups: [""], apiVersions: [v1], resources: [services], operations: [CREATE, UPDATE], scope: Namespaced}
    failurePolicy: Fail
    {{- include "supercluster.webhookScope" . | nindent 4 }}
      - name: new-selector
        expression: >-
          has(object.spec.selector) &&
          (request.operation == 'CREATE' || !has(oldObject.spec.selector) || object.spec.selector != oldObject.spec.selector)
  # Databases fail over by changing labels, which must not depend on the controller.
  - name: labels.supercluster.io
    clientConfig:
      service: {name: {{ $name }}, namespace: {{ quote .Release.Namespace }}, path: /verify-labels}
    rules:
      - {apiGroups: [""], apiVersions: [v1], resources: [pods], operations: [UPDATE], scope: Namespaced}
    failurePolicy: Ignore
    {{- include "supercluster.webhookScope" . | nindent 4 }}
      - name: new-labels
        expression: >-
          has(object.metadata.labels) && (!has(oldObject.metadata.labels) || object.metadata.labels != oldObject.metadata.labels)
  {{- if .Values.controller.customResources }}
  # While no replica is ready, as just after the installation, a resource is stored and then validated in its status.
  # A dry run fails instead, because it has no status.
  {{- range $webhook, $dryRun := dict "resources" false "dry-run.resources" true }}
  - name: {{ $webhook }}.supercluster.io
    clientConfig:
      service: {name: {{ $name }}, namespace: {{ quote $.Release.Namespace }}, path: /verify-resource}
    rules:
      - {apiGroups: [supercluster.io], apiVersions: [v1alpha1], resources: ["*"], operations: [CREATE, UPDATE], scope: Namespaced}
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: {{ ternary "Fail" "Ignore" $dryRun }}
    timeoutSeconds: 10
    matchConditions:
      - name: dry-run
        expression: (has(request.dryRun) && request.dryRun) == {{ $dryRun }}
      - name: new-spec
        expression: request.operation == 'CREATE' || object.spec != oldObject.spec
  {{- end }}
  {{- end }}
{{- end }}
