{{- /* Refuses changes that the running servers cannot follow. `helm template` has no cluster to compare with. */}}
{{- define "supercluster.checkUpgrade" -}}
{{- $guide := "see docs/kubernetes/operations.md" }}
{{- with include "supercluster.fixedMembers" . }}
{{- $size := dig "spec" "replicas" 0 (lookup "apps/v1" "StatefulSet" $.Release.Namespace $.Release.Name) }}
{{- $resized := and (ne (int $size) (int $.Values.replicas)) (or $size $.Release.IsInstall) (lookup "v1" "ServiceAccount" $.Release.Namespace "default") }}
{{- if or $resized (not $.Values.tlsSecret) ($.Values.readReplicas).replicas ($.Values.restore).from }}{{ fail . }}{{ end }}
{{- end }}
{{- range $set := list .Release.Name (print .Release.Name "-replica") }}
{{- with lookup "apps/v1" "StatefulSet" $.Release.Namespace $set }}
{{- $claims := dict }}
{{- range .spec.volumeClaimTemplates }}{{ $_ := set $claims .metadata.name .spec }}{{ end }}
{{- range $claim, $key := dict "data" "storage" "audit" "auditStorage" }}
{{- $want := get $.Values $key | default dict }}
{{- $size := dig $claim "resources" "requests" "storage" "" $claims }}
{{- $class := dig $claim "storageClassName" "" $claims }}
{{- if ne (include "supercluster.bytes" $size) (include "supercluster.bytes" ($want.size | default "")) }}
{{- fail (printf "%s.size is fixed at %q in the StatefulSet %s; to grow the volumes, %s" $key $size $set $guide) }}
{{- else if and $size (ne $class ($want.className | default "")) }}
{{- fail (printf "%s.className is fixed at %q in the StatefulSet %s; to move the volumes, %s" $key $class $set $guide) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}
{{- $running := dig "annotations" "servers.supercluster.io/config" "" .spec.template.metadata }}
{{- $ready := int .status.readyReplicas }}
{{- if not $running }}
{{- fail "the installed chart is too old: upgrade to 0.5.0 first; see docs/operations/upgrade.md" }}
{{- end }}
{{- /* A release with an unready server may be undoing such a change. */}}
{{- if and $ready (eq $ready (int .spec.replicas)) }}
{{- $before := fromYaml $running }}
{{- $after := include "supercluster.config" $ | fromYaml }}
{{- range $key := ternary (list "data-dir" "region") (list "data-dir") (not $.Values.regionRenamed) }}
{{- if ne (get $before $key) (get $after $key) }}
{{- fail (printf "%s cannot change after the first installation: it is %q" $key (get $before $key)) }}
{{- end }}
{{- end }}
{{- if not (contains (include "supercluster.domain" $ | printf "%s:8502") (toJson .spec.template.spec.containers)) }}
{{- fail "clusterDomain cannot change after the first installation" }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- /* Converts a quantity, because Kubernetes stores 1024Gi as 1Ti. */}}
{{- define "supercluster.bytes" -}}
{{- $unit := regexFind "[a-zA-Z]+$" (toString .) }}
{{- $factors := dict "m" 1e-3 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 }}
{{- mulf (toString . | trimSuffix $unit | float64) (get $factors $unit | default 1) | ceil | int64 }}
{{- end }}
