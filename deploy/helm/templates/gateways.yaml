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
      annotations: {{ toJson $g.podAnnotations }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ add $g.drainSeconds 10 }}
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
        # Lets Envoy bind ports below 1024 without a capability.
        sysctls: [{name: net.ipv4.ip_unprivileged_port_start, value: "0"}]
      topologySpreadConstraints:
        {{- range list "topology.kubernetes.io/zone" "kubernetes.io/hostname" }}
        - topologyKey: {{ . }}
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{ $labels }}
        {{- end }}
      initContainers:
        - name: bootstrap
          image: {{ quote $.Values.image }}
          args:
            - proxy
            - bootstrap
            - $(POD)
            - --out=/bootstrap/envoy.yaml
            - --server={{ $.Release.Name }}.{{ $.Release.Namespace }}.svc:8502
            - --timeout=1m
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
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
          securityContext: {{ $confined }}
          resources: {{ toJson $g.resources }}
          volumeMounts:
            - {name: bootstrap, mountPath: /bootstrap}
            - {name: ca, mountPath: /secrets/ca, readOnly: true}
            - {name: credential, mountPath: /secrets/proxy, readOnly: true}
      containers:
        - name: envoy
          image: {{ quote $g.image }}
          command: [envoy]
          args: [--config-path, /bootstrap/envoy.yaml, --concurrency, {{ quote $g.concurrency }}, --disable-hot-restart]
          ports:
            {{- range $g.ports }}
            - {name: {{ quote .name }}, containerPort: {{ .port }}, protocol: {{ .protocol | default "TCP" }}}
            {{- end }}
          {{- with $probed }}
          # The admin interface is on the loopback address only, so the probes use a listener. It opens when Envoy has
          # its configuration, and restarting does not help a proxy that waits for it.
          startupProbe:
            tcpSocket: {port: {{ quote . }}}
            periodSeconds: 2
            failureThreshold: 43200
          readinessProbe:
            tcpSocket: {port: {{ quote . }}}
            periodSeconds: 5
          livenessProbe:
            tcpSocket: {port: {{ quote . }}}
            timeoutSeconds: 5
            failureThreshold: 6
          {{- end }}
          lifecycle:
            preStop:
              exec: {command: [sleep, {{ quote $g.drainSeconds }}]}
          securityContext: {{ $confined }}
          resources: {{ toJson $g.resources }}
          volumeMounts:
            - {name: bootstrap, mountPath: /bootstrap, readOnly: true}
            - {name: ca, mountPath: /secrets/ca, readOnly: true}
            - {name: credential, mountPath: /secrets/proxy, readOnly: true}
            {{- range $i, $secret := $g.certificateSecrets }}
            - {name: certificate-{{ $i }}, mountPath: {{ printf "/etc/gateway-tls/%s" $secret | quote }}, readOnly: true}
            {{- end }}
            {{- range $g.volumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        - {name: bootstrap, emptyDir: {medium: Memory, sizeLimit: 1Mi}}
        - {name: ca, secret: {secretName: {{ $g.caSecret | default $.Values.tlsSecret | quote }}, items: [{key: ca.crt, path: ca.crt}]}}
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
