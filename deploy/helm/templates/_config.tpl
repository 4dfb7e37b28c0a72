{{- define "supercluster.baseConfig" -}}
{{- $service := printf "%s.%s" .Release.Name .Release.Namespace -}}
region: {{ .Values.region | quote }}
# A subdirectory of the volume is owned by the server's user.
data-dir: /var/lib/supercluster/data
listen: {http: ":8500", grpc: ":8502", dns: ":8600", raft: ":8300", federation: ":8302", probe: ":8303"{{ if .Values.vaultAPI }}, vault: ":8200"{{ end }}{{ if .Values.etcdAPI }}, etcd: ":2379"{{ end }}}
http: {hosts: [{{ .Release.Name | quote }}, {{ $service }}, {{ $service }}.svc, {{ $service }}.svc.{{ .Values.clusterDomain }}
  {{- range $i := until 7 }}{{ $pod := printf "%s-%d.%s-nodes" $.Release.Name $i $.Release.Name }}, {{ $pod }}, {{ $pod }}.{{ $.Release.Namespace }}, {{ $pod }}.{{ $.Release.Namespace }}.svc{{ end }}]}
tls: {cert: /secrets/tls/tls.crt, key: /secrets/tls/tls.key, client-ca: /secrets/tls/ca.crt}
{{- if include "supercluster.identitySecret" . }}
identity: {dir: /secrets/identity}
{{- end }}
{{- if .Values.federation.hostGroup }}
federation: {host-group: true}
{{- end }}
{{- if (.Values.auditStorage).size }}
audit: {dir: /var/log/supercluster/audit}
{{- end }}
{{- if include "supercluster.keySecret" . }}
secrets: {key: /secrets/key/secrets.key}
{{- end }}
{{- if (.Values.discovery).enabled }}
discovery: {in-cluster: true}
{{- end }}
{{- if .Values.backupSecret }}
backup: {credentials: /secrets/backup/s3.ini}
{{- end }}
{{- end }}

{{- /* The configuration of all servers. Each pod adds its name, its addresses and the members. */}}
{{- define "supercluster.config" -}}
{{- $given := deepCopy (.Values.config | default dict) }}
{{- include "supercluster.checkKeys" (list (.Files.Get "config-keys.txt" | replace "\r" "") "" $given) }}
{{- $config := mergeOverwrite (include "supercluster.baseConfig" . | fromYaml) $given }}
{{- if ne ($config.role | default "voter") "voter" }}{{ fail "config.role cannot be set: use readReplicas.replicas" }}{{ end }}
{{- if not (kindIs "map" ($config.members | default dict)) }}{{ fail "config.members must be a map" }}{{ end }}
{{- $operators := $config.operators | default list }}
{{- if not (kindIs "slice" $operators) }}{{ $operators = list $operators }}{{ end }}
{{- if not (include "supercluster.fixedMembers" .) }}
{{- /* A certificate with one of these names can already act as a member. */}}
{{- $domain := include "supercluster.domain" . }}
{{- $operators = concat $operators (list (print "*." $domain) (print .Release.Name "-0." $domain)) }}
{{- end }}
{{- if and (include "supercluster.generated" .) (.Values.controller).enabled }}{{ $operators = append $operators "controller" }}{{ end }}
{{- set $config "operators" (uniq $operators) | toYaml }}
{{- end }}

{{- /* Rejects unknown keys. The arguments are the known keys, one per line, a prefix, and the map below that prefix. */}}
{{- define "supercluster.checkKeys" -}}
{{- $known := index . 0 }}
{{- range $name, $value := index . 2 }}
{{- $key := print (index $ 1) $name }}
{{- if has $key (splitList "\n" $known) }}
{{- else if not (contains (print "\n" $key ".") $known) }}
{{- fail (printf "config: unknown key %q; docs/configuration.md lists the keys" $key) }}
{{- else if kindIs "map" $value }}
{{- include "supercluster.checkKeys" (list $known (print $key ".") $value) }}
{{- else if not (kindIs "invalid" $value) }}
{{- fail (printf "config.%s must be a map" $key) }}
{{- end }}
{{- end }}
{{- end }}

{{- /* The environment of a server, after POD. Commands that run in its container see it too. */}}
{{- define "supercluster.serverEnv" -}}
{{- $domain := include "supercluster.domain" . -}}
- {name: SERVERS_RELEASE, value: {{ quote .Release.Name }}}
- {name: SERVERS_NAMESPACE, value: {{ quote .Release.Namespace }}}
- {name: SERVERS_DOMAIN, value: {{ quote $domain }}}
- {name: SERVERS_CONFIG, valueFrom: {fieldRef: {fieldPath: "metadata.annotations['servers.supercluster.io/config']"}}}
{{- $own := dict "NODE" "$(POD)" "ADVERTISE_GRPC" (print "$(POD)." $domain ":8502") "ADVERTISE_HTTP" (print "$(POD)." $domain ":8500") }}
{{- $_ := set $own "ADVERTISE_FEDERATION" (print "$(POD)." (include "supercluster.federationDomain" .) ":8302") }}
{{- $own = merge $own (dict "SERVER" $own.ADVERTISE_GRPC "CA" "/secrets/tls/ca.crt" "CERT" "/secrets/tls/tls.crt" "KEY" "/secrets/tls/tls.key") }}
{{- range .Values.env }}
{{- if hasPrefix "SUPERCLUSTER_" .name }}{{ $_ := unset $own (trimPrefix "SUPERCLUSTER_" .name) }}{{ end }}
- {{ toJson . }}
{{- end }}
{{- range $name, $value := $own }}
- {name: SUPERCLUSTER_{{ $name }}, value: {{ quote $value }}}
{{- end }}
{{- end }}

{{- /* A certificate that the servers share with a client keeps its role. The result explains that, or is empty. */}}
{{- define "supercluster.fixedMembers" -}}
{{- $secrets := list }}
{{- range .Values.gateways }}{{ $secrets = append $secrets (dig "tlsSecret" ($.Values.gatewayDefaults).tlsSecret (. | default dict)) }}{{ end }}
{{- with .Values.serviceMonitor }}{{ if and .enabled (not .tokenSecret) }}{{ $secrets = append $secrets .tlsSecret }}{{ end }}{{ end }}
{{- $name := print "*." (include "supercluster.domain" .) }}
{{- if and (has (include "supercluster.tlsSecret" .) $secrets) (not (contains (quote $name) (toJson (.Values.config).operators))) -}}
servers can join or leave only if their certificate is an operator, but a gateway or serviceMonitor shares it: give those their own tlsSecret or a tokenSecret, or add {{ quote $name }} to config.operators
{{- end }}
{{- end }}
