{{- include "supercluster.checkUpgrade" . }}
{{- $readReplicas := .Values.readReplicas | default dict }}
{{- if gt (add .Values.replicas $readReplicas.replicas) 16 }}{{ fail "replicas and readReplicas.replicas must add up to at most 16" }}{{ end }}
{{- /* One StatefulSet has the voters, and another the read replicas. */}}
{{- range $isReplica := ternary (list false) (list false true) (empty $readReplicas.replicas) }}
{{- with $ }}
{{- $own := ternary $readReplicas dict $isReplica }}
{{- $labels := include "supercluster.labels" . }}
{{- if $isReplica }}{{ $labels = set (fromYaml $labels) "app.kubernetes.io/component" "replica" | toJson }}{{ end }}
{{- $restore := ternary dict (.Values.restore | default dict) $isReplica }}
{{- if and (not $restore.from) (compact (values $restore)) }}{{ fail "the other values under restore require restore.from" }}{{ end }}
{{- if and (hasPrefix "/" ($restore.from | default "")) (not $restore.volume) }}{{ fail "a path in restore.from requires restore.volume" }}{{ end }}
{{- if and $restore.at $restore.revision }}{{ fail "restore.at cannot be used with restore.revision" }}{{ end }}
{{- $identity := include "supercluster.identitySecret" . }}
{{- $secrets := dict "tls" (include "supercluster.tlsSecret" .) "key" (include "supercluster.keySecret" .) "backup" .Values.backupSecret "identity-secret" $identity "age" $restore.ageKeySecret }}
{{- $confined := "{allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}" }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}{{ if $isReplica }}-replica{{ end }}
  namespace: {{ .Release.Namespace }}
  labels: {{ $labels }}
spec:
  serviceName: {{ .Release.Name }}-nodes
  replicas: {{ $own.replicas | default .Values.replicas }}
  # No pod is ready until a majority is running. Updates still proceed one pod at a time.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels: {{ $labels }}
  template:
    metadata:
      labels: {{ $labels }}
      # The configuration is part of the pod, so a pod that has not been updated keeps its own.
      annotations: {{ merge (dict "servers.supercluster.io/config" (include "supercluster.config" .)) .Values.podAnnotations | toJson }}
    spec:
      serviceAccountName: {{ .Values.serviceAccountName | default .Release.Name | quote }}
      # Kubernetes would fill in this alias, and keep it in a rollback to a chart that has no such account.
      serviceAccount: {{ .Values.serviceAccountName | default .Release.Name | quote }}
      automountServiceAccountToken: true
      enableServiceLinks: false
      # A server exits within seconds, unless the majority depends on it.
      terminationGracePeriodSeconds: {{ ternary 60 (.Values.stopTimeoutSeconds | default 86400 | int) $isReplica }}
      imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
      nodeSelector: {{ $own.nodeSelector | default .Values.nodeSelector | toJson }}
      tolerations: {{ $own.tolerations | default .Values.tolerations | toJson }}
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
            {{- if not $isReplica }}
            matchExpressions: [{key: app.kubernetes.io/component, operator: NotIn, values: [replica]}]
            {{- end }}
        {{- end }}
      containers:
        - name: server
          image: {{ required "image is required: specify the pushed image from `make image`" .Values.image | quote }}
          command: [supercluster-controller]
          args:
            - servers
            - run
            {{- if $restore.from }}
            - --
            - {{ quote $restore.from }}
            {{- range $flag, $value := dict "at" $restore.at "revision" (int64 $restore.revision) "chain" $restore.chain }}{{ if $value }}
            - {{ printf "--%s=%v" $flag $value | quote }}
            {{- end }}{{ end }}
            {{- if $restore.ageKeySecret }}
            - --age-key=/secrets/age/backup.key
            {{- end }}
            {{- end }}
          terminationMessagePolicy: FallbackToLogsOnError
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            {{- if $isReplica }}
            - {name: SUPERCLUSTER_ROLE, value: replica}
            {{- end }}
            {{- include "supercluster.serverEnv" (dict "Release" .Release "Values" (set (deepCopy .Values) "env" ($own.env | default .Values.env))) | nindent 12 }}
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
            periodSeconds: 2
            timeoutSeconds: 3
            failureThreshold: 43200
          livenessProbe:
            httpGet: {path: /healthz, port: https, scheme: HTTPS}
            timeoutSeconds: 5
            failureThreshold: 6
            terminationGracePeriodSeconds: 60
          securityContext: {{ $confined }}
          resources: {{ $own.resources | default .Values.resources | toJson }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/supercluster}
            {{- if (.Values.auditStorage).size }}
            - {name: audit, mountPath: /var/log/supercluster}
            {{- end }}
            - {name: tmp, mountPath: /tmp}
            - {name: config, mountPath: /etc/supercluster}
            {{- if $identity }}
            - {name: identity, mountPath: /secrets/identity}
            {{- end }}
            {{- if $restore.volume }}
            - {name: restore, mountPath: /restore, readOnly: true}
            {{- end }}
            {{- range $name, $secret := $secrets }}{{ if $secret }}
            - {name: {{ $name }}, mountPath: /secrets/{{ $name }}, readOnly: true}
            {{- end }}{{ end }}
      volumes:
        - {name: tmp, emptyDir: {}}
        - {name: config, emptyDir: {medium: Memory, sizeLimit: 1Mi}}
        {{- with $restore.volume }}
        - {{ merge (dict "name" "restore") . | toJson }}
        {{- end }}
        {{- range $name, $secret := $secrets }}{{ if $secret }}
        - {name: {{ $name }}, secret: {secretName: {{ quote $secret }}, defaultMode: 0400{{ if eq $name "age" }}, optional: true{{ end }}}}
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
{{- end }}
{{- end }}
