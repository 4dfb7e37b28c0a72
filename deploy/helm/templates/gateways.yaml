{{- $confined := "{allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}" }}
{{- range $key, $own := .Values.gateways }}
{{- $g := deepCopy (required "gatewayDefaults is missing: upgrade with --reset-then-reuse-values" $.Values.gatewayDefaults) }}
{{- range $setting, $value := $own }}{{ $_ := set $g $setting $value }}{{ end }}
{{- $name := printf "%s-gateway-%s" $.Release.Name $key }}
{{- $labels := set (include "supercluster.gatewayLabels" $ | fromYaml) "app.kubernetes.io/component" $key | toJson }}
{{- if eq (empty $g.tokenSecret) (empty $g.tlsSecret) }}
{{- fail (printf "gateways.%s requires exactly one of tokenSecret and tlsSecret" $key) }}
{{- end }}
{{- if gt (len $name) 63 }}
{{- fail (printf "gateways.%s: the name %s is longer than 63 characters" $key $name) }}
{{- end }}
{{- $envoy := eq ($g.engine | default "envoy") "envoy" }}
{{- range $setting := list "image" "concurrency" }}
{{- if and (not $envoy) (hasKey $own $setting) }}{{ fail (printf "gateways.%s.%s requires the engine envoy" $key $setting) }}{{ end }}
{{- end }}
{{- $program := ternary "/bootstrap/supercluster" "supercluster" $envoy }}
{{- /* The probes use the first port from 15021 on that no listener has. */}}
{{- $status := 15021 }}
{{- range $g.ports }}{{ range $g.ports }}{{ if eq (int .port) $status }}{{ $status = add1 $status }}{{ end }}{{ end }}{{ end }}
{{- $probed := "" }}
{{- range reverse $g.ports }}{{ if ne (.protocol | default "TCP") "UDP" }}{{ $probed = .name }}{{ end }}{{ end }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace }}
  labels: {{ $labels }}
spec:
  replicas: {{ $g.replicas }}
  strategy:
    rollingUpdate: {maxUnavailable: 0}
  selector:
    matchLabels: {{ $labels }}
  template:
    metadata:
      labels: {{ $labels }}
      annotations: {{ merge (dict "supercluster.io/inject" "false") ($g.podAnnotations | default dict) | toJson }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # After drainSeconds, open requests have another 25 s.
      terminationGracePeriodSeconds: {{ add $g.drainSeconds 30 }}
      imagePullSecrets: {{ toJson $.Values.imagePullSecrets }}
      nodeSelector: {{ toJson $g.nodeSelector }}
      tolerations: {{ toJson $g.tolerations }}
      priorityClassName: {{ quote $g.priorityClassName }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
        # Lets the proxy bind ports below 1024 without a capability.
        sysctls: [{name: net.ipv4.ip_unprivileged_port_start, value: "0"}]
      topologySpreadConstraints:
        {{- range list "topology.kubernetes.io/zone" "kubernetes.io/hostname" }}
        - topologyKey: {{ . }}
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{ $labels }}
        {{- end }}
      {{- if $envoy }}
      initContainers:
        - name: bootstrap
          image: {{ quote $.Values.image }}
          args: [proxy, install, /bootstrap]
          securityContext: {{ $confined }}
          resources: {{ toJson $g.resources }}
          volumeMounts:
            - {name: bootstrap, mountPath: /bootstrap}
      {{- end }}
      containers:
        - name: {{ ternary "envoy" "proxy" $envoy }}
          image: {{ ternary $g.image $.Values.image $envoy | quote }}
          command: [{{ $program }}]
          args:
            - proxy
            - run
            - $(POD)
            - --server={{ include "supercluster.servers" $ }}
            - --status-listen=:{{ $status }}
            - --tenant={{ $g.tenant }}
            - --namespace={{ $g.namespace }}
            - --gateway={{ $g.gateway | default $key }}
            - --admin=127.0.0.1:9901
            - --ca=/secrets/ca/ca.crt
            {{- if $g.tokenSecret }}
            - --token-file=/secrets/proxy/token
            - --proxy-token-file=/secrets/proxy/token
            {{- else }}
            - --cert=/secrets/proxy/tls.crt
            - --key=/secrets/proxy/tls.key
            {{- end }}
            {{- if ne (default "routes" $g.stats) "routes" }}
            - --stats={{ $g.stats }}
            {{- end }}
            {{- range $g.allowPaths }}
            - {{ printf "--allow-path=%s" . | quote }}
            {{- end }}
            {{- range $g.extraArgs }}
            - {{ quote . }}
            {{- end }}
            {{- if $envoy }}
            - --
            - --concurrency
            - {{ quote $g.concurrency }}
            {{- else }}
            - --engine=builtin
            - --data-dir=/run/supercluster/data
            {{- end }}
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: TMPDIR, value: /run/supercluster}
          ports:
            {{- range $g.ports }}
            - {name: {{ quote .name }}, containerPort: {{ .port }}, protocol: {{ .protocol | default "TCP" }}}
            {{- end }}
          # A listener opens when the proxy has its configuration. Restarting does not help a proxy that waits for it.
          startupProbe:
            {{- if $probed }}
            tcpSocket: {port: {{ quote $probed }}}
            {{- else }}
            httpGet: {path: /ready, port: {{ $status }}}
            {{- end }}
            periodSeconds: 2
            failureThreshold: 43200
          readinessProbe:
            httpGet: {path: /ready, port: {{ $status }}}
            periodSeconds: 5
            timeoutSeconds: 3
          livenessProbe:
            httpGet: {path: /live, port: {{ $status }}}
            timeoutSeconds: 5
            failureThreshold: 6
          lifecycle:
            preStop:
              exec: {command: [{{ $program }}, proxy, drain, "--status=127.0.0.1:{{ $status }}", --wait={{ $g.drainSeconds }}s]}
          securityContext: {{ $confined }}
          resources: {{ toJson $g.resources }}
          volumeMounts:
            {{- if $envoy }}
            - {name: bootstrap, mountPath: /bootstrap, readOnly: true}
            {{- end }}
            - {name: supercluster-run, mountPath: /run/supercluster}
            - {name: ca, mountPath: /secrets/ca, readOnly: true}
            - {name: credential, mountPath: /secrets/proxy, readOnly: true}
            {{- range $i, $secret := $g.certificateSecrets }}
            - {name: certificate-{{ $i }}, mountPath: {{ printf "/etc/gateway-tls/%s" $secret | quote }}, readOnly: true}
            {{- end }}
            {{- range $g.volumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        {{- if $envoy }}
        - {name: bootstrap, emptyDir: {}}
        {{- end }}
        # In memory, because it holds credentials.
        - {name: supercluster-run, emptyDir: {medium: Memory}}
        - {name: ca, secret: {secretName: {{ $g.caSecret | default (include "supercluster.tlsSecret" $) | quote }}, items: [{key: ca.crt, path: ca.crt}]}}
        - {name: credential, secret: {secretName: {{ $g.tokenSecret | default $g.tlsSecret | quote }}, defaultMode: 0400}}
        {{- range $i, $secret := $g.certificateSecrets }}
        - {name: certificate-{{ $i }}, secret: {secretName: {{ quote $secret }}, defaultMode: 0400}}
        {{- end }}
        {{- range $g.volumes }}
        - {{ toJson . }}
        {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace }}
  labels: {{ $labels }}
  annotations: {{ toJson $g.serviceAnnotations }}
spec:
  type: {{ $g.serviceType }}
  {{- if ne $g.serviceType "ClusterIP" }}
  externalTrafficPolicy: {{ $g.externalTrafficPolicy }}
  {{- end }}
  selector: {{ $labels }}
  ports:
    {{- range $g.ports }}
    - {name: {{ quote .name }}, port: {{ .servicePort | default .port }}, targetPort: {{ quote .name }}, protocol: {{ .protocol | default "TCP" }}}
    {{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace }}
  labels: {{ $labels }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{ $labels }}
{{- end }}
