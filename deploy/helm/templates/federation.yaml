{{- if and .Values.federation.hostGroup (not (include "supercluster.identitySecret" .)) }}
{{- fail "federation.hostGroup requires federation.identitySecret: a region without an identity does not open the federation port" }}
{{- end }}
{{- $service := .Values.federation.service | default dict }}
{{- if $service.enabled }}
{{- $type := $service.type | default "LoadBalancer" }}
{{- if not (include "supercluster.identitySecret" .) }}
{{- fail "federation.service requires federation.identitySecret: a region without an identity does not open the federation port" }}
{{- end }}
{{- if and (eq $type "LoadBalancer") (not .Values.federation.domain) }}
{{- fail "federation.service of the type LoadBalancer requires federation.domain: other regions reach each server at POD.DOMAIN" }}
{{- end }}
{{- if and .Values.networkPolicy.enabled (not .Values.networkPolicy.peers) }}
{{- fail "federation.service requires networkPolicy.peers: without it, the NetworkPolicy blocks all other regions" }}
{{- end }}
{{- /* A peer connects to the leader and probes each server, so the servers cannot share an address. */}}
{{- $pods := list }}
{{- range until (int .Values.replicas) }}{{ $pods = append $pods (printf "%s-%d" $.Release.Name .) }}{{ end }}
{{- range until (int (.Values.readReplicas).replicas) }}{{ $pods = append $pods (printf "%s-replica-%d" $.Release.Name .) }}{{ end }}
{{- range $pod := $pods }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $pod }}
  namespace: {{ $.Release.Namespace }}
  labels: {{ include "supercluster.labels" $ }}
  annotations: {{ $service.annotations | default dict | toJson | replace "$(POD)" $pod }}
spec:
  type: {{ $type }}
  {{- if eq $type "LoadBalancer" }}
  # Preserves the source addresses, which networkPolicy.peers matches.
  externalTrafficPolicy: Local
  {{- end }}
  # Peers must be able to tell a region without a leader from one that is unreachable.
  publishNotReadyAddresses: true
  selector: {{ set (include "supercluster.labels" $ | fromYaml) "statefulset.kubernetes.io/pod-name" $pod | toJson }}
  ports:
    - {name: federation, port: 8302, protocol: UDP}
    - {name: probe, port: 8303}
{{- end }}
{{- end }}
