{{- define "supercluster.controllerLabels" -}}
{app.kubernetes.io/name: supercluster-controller, app.kubernetes.io/instance: {{ .Release.Name | quote }}}
{{- end }}

{{- range list "gatewayAPI" "ingress" "customResources" }}
{{- if and (get ($.Values.controller | default dict) .) (not $.Values.controller.enabled) }}
{{- fail (printf "controller.%s requires controller.enabled" .) }}
{{- end }}
{{- end }}

{{- if (.Values.controller).enabled }}
{{- $c := .Values.controller }}
{{- $name := printf "%s-controller" .Release.Name }}
{{- $labels := include "supercluster.controllerLabels" . }}
{{- if not (and $c.replicas $c.tenant $c.clusterName $c.injectValue ($c.sidecar).image) }}
{{- fail "the defaults of controller are missing: upgrade with --reset-then-reuse-values" }}
{{- end }}
{{- if semverCompare "<1.30.0-0" .Capabilities.KubeVersion.Version }}
{{- fail "controller.enabled requires Kubernetes 1.30" }}
{{- end }}
{{- if or (and $c.tokenSecret $c.tlsSecret) (not (or $c.tokenSecret $c.tlsSecret (include "supercluster.generated" .))) }}
{{- fail "controller requires exactly one of controller.tokenSecret and controller.tlsSecret" }}
{{- end }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{ $labels }}
spec:
  replicas: {{ $c.replicas }}
  strategy:
    rollingUpdate: {maxUnavailable: 0}
  selector:
    matchLabels: {{ $labels }}
  template:
    metadata:
      labels: {{ $labels }}
      annotations: {{ merge (dict "supercluster.io/inject" "false") ($c.podAnnotations | default dict) | toJson }}
    spec:
      serviceAccountName: {{ $name }}
      enableServiceLinks: false
      imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
      nodeSelector: {{ toJson $c.nodeSelector }}
      tolerations: {{ toJson $c.tolerations }}
      priorityClassName: {{ quote $c.priorityClassName }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        {{- range list "topology.kubernetes.io/zone" "kubernetes.io/hostname" }}
        - topologyKey: {{ . }}
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{ $labels }}
        {{- end }}
      containers:
        - name: controller
          image: {{ quote .Values.image }}
          command: [supercluster-controller]
          args:
            - run
            - --name={{ $name }}
            - --namespace={{ .Release.Namespace }}
            - --region={{ .Values.region }}
            - --cluster-name={{ $c.clusterName }}
            - --tenant={{ $c.tenant }}
            - --inject-value={{ $c.injectValue }}
            - --server={{ include "supercluster.servers" . }}
            - --ca=/secrets/ca/ca.crt
            {{- if $c.tokenSecret }}
            - --token-file=/secrets/controller/token
            {{- else }}
            - --cert=/secrets/controller/tls.crt
            - --key=/secrets/controller/tls.key
            {{- end }}
            - --image={{ .Values.image }}
            {{- if eq ($c.sidecar.engine | default "envoy") "builtin" }}
            - --sidecar-engine=builtin
            {{- end }}
            - --sidecar-image={{ $c.sidecar.image }}
            - {{ printf "--sidecar-resources=%s" (toJson $c.sidecar.resources) | quote }}
            {{- if $c.gatewayAPI }}
            - --gateway-api
            {{- end }}
            {{- if $c.ingress }}
            - --ingress
            {{- end }}
            {{- if $c.customResources }}
            - --custom-resources
            {{- range $c.bindingRoles }}
            - {{ printf "--binding-role=%s" . | quote }}
            {{- end }}
            {{- end }}
            {{- if or $c.gatewayAPI $c.ingress }}
            {{- with ($c.gateway).envoyImage }}
            - {{ printf "--gateway-envoy-image=%s" . | quote }}
            {{- end }}
            {{- range .Values.imagePullSecrets }}
            - {{ printf "--gateway-image-pull-secret=%s" .name | quote }}
            {{- end }}
            {{- with ($c.gateway).resources }}
            - {{ printf "--gateway-resources=%s" (toJson .) | quote }}
            {{- end }}
            {{- end }}
          ports:
            - {name: webhook, containerPort: 9443}
            - {name: metrics, containerPort: 8080}
            - {name: health, containerPort: 8081}
          readinessProbe:
            httpGet: {path: /readyz, port: health}
            periodSeconds: 2
            timeoutSeconds: 5
          livenessProbe:
            httpGet: {path: /healthz, port: health}
            timeoutSeconds: 5
            failureThreshold: 6
          # The webhooks keep serving until the pod has left the Service.
          lifecycle:
            preStop:
              sleep: {seconds: 5}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          resources: {{ toJson $c.resources }}
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts:
            - {name: ca, mountPath: /secrets/ca, readOnly: true}
            - {name: credential, mountPath: /secrets/controller, readOnly: true}
      volumes:
        - {name: ca, secret: {secretName: {{ include "supercluster.tlsSecret" . | quote }}, items: [{key: ca.crt, path: ca.crt}]}}
        - {name: credential, secret: {secretName: {{ coalesce $c.tokenSecret $c.tlsSecret $name | quote }}, defaultMode: 0400}}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{ $labels }}
spec:
  selector: {{ $labels }}
  ports:
    - {name: webhook, port: 443, targetPort: webhook}
    - {name: metrics, port: 8080, targetPort: metrics}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{ $labels }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{ $labels }}
{{- if $c.ingress }}
---
apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata:
  name: supercluster
  labels: {{ $labels }}
  annotations:
    # The class owns the proxies of the Ingresses and their load balancer, which must outlast a reinstallation.
    helm.sh/resource-policy: keep
spec:
  controller: supercluster.io/gateway-controller
{{- end }}
{{- if .Values.serviceMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{ merge (fromYaml $labels) .Values.serviceMonitor.labels | toJson }}
spec:
  selector:
    matchLabels: {{ $labels }}
  endpoints:
    - {port: metrics, interval: {{ quote .Values.serviceMonitor.interval }}}
{{- end }}
{{- end }}
