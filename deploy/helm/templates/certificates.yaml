{{- $settings := .Values.certificates | default dict }}
{{- if and .Values.tlsSecret (or $settings.issuerRef $settings.extraNames) }}
{{- fail "certificates.issuerRef and certificates.extraNames cannot be used with tlsSecret, because the chart then issues no certificates" }}
{{- end }}
{{- if $settings.issuerRef }}
{{- $_ := required "certificates.issuerRef.name is required" $settings.issuerRef.name }}
{{- range $secret, $names := include "supercluster.certificates" . | fromYaml }}
{{- $addresses := list }}
{{- $hosts := list }}
{{- range $names }}
{{- if regexMatch "^[0-9.]+$|:" . }}{{ $addresses = append $addresses . }}{{ else }}{{ $hosts = append $hosts . }}{{ end }}
{{- end }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $secret }}
  namespace: {{ $.Release.Namespace }}
  labels: {{ include "supercluster.labels" $ }}
spec:
  secretName: {{ $secret }}
  issuerRef: {{ toJson $settings.issuerRef }}
  duration: {{ mul 24 ($settings.days | default 365) }}h0m0s
  subject: {organizations: [SuperCluster]}
  dnsNames: {{ toJson $hosts }}
  {{- with $addresses }}
  ipAddresses: {{ toJson . }}
  {{- end }}
  usages: [digital signature, server auth, client auth]
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Always}
{{- end }}
{{- end }}
