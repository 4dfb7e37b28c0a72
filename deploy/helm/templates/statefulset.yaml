{{- $labels := include "supercluster.labels" . }}
{{- $domain := include "supercluster.domain" . }}
{{- $identity := .Values.federation.identitySecret }}
{{- $secrets := dict "tls" (required "tlsSecret is required: see docs/getting-started/install.md" .Values.tlsSecret) "key" .Values.keySecret "backup" .Values.backupSecret }}
{{- $confined := "{allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}" -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  namespace: {{ .Release.Namespace }}
  labels: {{ $labels }}
spec:
  serviceName: {{ .Release.Name }}-nodes
  replicas: {{ .Values.replicas }}
  # No pod is ready until a majority is running. Updates still proceed one pod at a time.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels: {{ $labels }}
  template:
    metadata:
      labels: {{ $labels }}
      annotations: {{ merge (dict "checksum/config" (include (print .Template.BasePath "/config.yaml") . | sha256sum)) .Values.podAnnotations | toJson }}
    spec:
      {{- if (.Values.discovery).enabled }}
      serviceAccountName: {{ .Release.Name }}
      {{- end }}
      automountServiceAccountToken: {{ (.Values.discovery).enabled | default false }}
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
      nodeSelector: {{ toJson .Values.nodeSelector }}
      tolerations: {{ toJson .Values.tolerations }}
      priorityClassName: {{ quote .Values.priorityClassName }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        {{- range $key, $rule := dict "topology.kubernetes.io/zone" .Values.spread.zones "kubernetes.io/hostname" .Values.spread.hosts }}
        - topologyKey: {{ $key }}
          maxSkew: 1
          whenUnsatisfiable: {{ $rule }}
          labelSelector:
            matchLabels: {{ $labels }}
        {{- end }}
      {{- if $identity }}
      initContainers:
        - name: identity
          image: {{ quote .Values.federation.initImage }}
          command: [sh, -c, "cp -fL /from/* /to/ && chmod 600 /to/*"]
          securityContext: {{ $confined }}
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - {name: identity-secret, mountPath: /from, readOnly: true}
            - {name: identity, mountPath: /to}
      {{- end }}
      containers:
        - name: server
          image: {{ required "image is required: specify the pushed image from `make image`" .Values.image | quote }}
          args:
            - server
            - --config=/etc/supercluster/server.yaml
            # Safe at every start: the other nodes reject a node that lost its volume.
            - --bootstrap
            - --node=$(POD)
            - --advertise-grpc=$(POD).{{ $domain }}:8502
            - --advertise-http=$(POD).{{ $domain }}:8500
            - --advertise-federation=$(POD).{{ .Values.federation.domain | default $domain }}:8302
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            {{- range .Values.env }}
            - {{ toJson . }}
            {{- end }}
          ports:
            - {name: https, containerPort: 8500}
            - {name: grpc, containerPort: 8502}
            - {name: dns, containerPort: 8600, protocol: UDP}
            - {name: dns-tcp, containerPort: 8600}
            - {name: raft, containerPort: 8300}
            - {name: federation, containerPort: 8302, protocol: UDP}
            - {name: probe, containerPort: 8303}
            {{- if .Values.vaultAPI }}
            - {name: vault, containerPort: 8200}
            {{- end }}
            {{- if .Values.etcdAPI }}
            - {name: etcd, containerPort: 2379}
            {{- end }}
          # The disruption budget counts ready pods, so by default a pod that cannot reach a leader is not ready.
          readinessProbe:
            httpGet: {path: "/readyz{{ if eq (.Values.readiness | default "leader") "local" }}?local{{ end }}", port: https, scheme: HTTPS}
            periodSeconds: 5
            timeoutSeconds: 3
          # HTTP opens when the node has caught up. Restarting does not help a node that is waiting for a quorum, so allow a day.
          startupProbe:
            httpGet: {path: /healthz, port: https, scheme: HTTPS}
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 17280
          livenessProbe:
            httpGet: {path: /healthz, port: https, scheme: HTTPS}
            timeoutSeconds: 5
            failureThreshold: 6
          securityContext: {{ $confined }}
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/supercluster}
            {{- if (.Values.auditStorage).size }}
            - {name: audit, mountPath: /var/log/supercluster}
            {{- end }}
            - {name: tmp, mountPath: /tmp}
            - {name: config, mountPath: /etc/supercluster, readOnly: true}
            {{- range $name, $secret := merge (dict "identity" $identity) $secrets }}{{ if $secret }}
            - {name: {{ $name }}, mountPath: /secrets/{{ $name }}, readOnly: true}
            {{- end }}{{ end }}
      volumes:
        - {name: tmp, emptyDir: {}}
        - {name: config, configMap: {name: {{ .Release.Name }}}}
        {{- range $name, $secret := merge (dict "identity-secret" $identity) $secrets }}{{ if $secret }}
        - {name: {{ $name }}, secret: {secretName: {{ quote $secret }}, defaultMode: 0400}}
        {{- end }}{{ end }}
        {{- if $identity }}
        - {name: identity, emptyDir: {medium: Memory, sizeLimit: 1Mi}}
        {{- end }}
  volumeClaimTemplates:
    {{- range $name := list "data" "audit" }}
    {{- $storage := get (dict "data" $.Values.storage "audit" $.Values.auditStorage) $name | default dict }}
    {{- if or (eq $name "data") $storage.size }}
    - metadata: {name: {{ $name }}}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ $storage.size }}}
    {{- end }}
    {{- end }}
