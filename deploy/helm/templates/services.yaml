apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-nodes
  namespace: {{ .Release.Namespace }}
  labels: {{ include "supercluster.labels" . }}
spec:
  clusterIP: None
  # Nodes must find each other before any is ready.
  publishNotReadyAddresses: true
  selector: {{ include "supercluster.labels" . }}
  ports:
    - {name: raft, port: 8300}
    - {name: metrics, port: 8500}
    - {name: grpc, port: 8502, appProtocol: tls}
    - {name: federation, port: 8302, protocol: UDP}
    - {name: probe, port: 8303}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  namespace: {{ .Release.Namespace }}
  labels: {{ include "supercluster.labels" . }}
spec:
  {{- with (.Values.service).clusterIP }}
  clusterIP: {{ quote . }}
  {{- end }}
  selector: {{ include "supercluster.labels" . }}
  ports:
    - {name: https, port: 8500}
    {{- if .Values.vaultAPI }}
    - {name: vault, port: 8200, appProtocol: https}
    {{- end }}
    {{- if .Values.etcdAPI }}
    - {name: etcd, port: 2379, appProtocol: tls}
    {{- end }}
    - {name: grpc, port: 8502, appProtocol: tls}
    - {name: dns, port: 53, targetPort: dns, protocol: UDP}
    - {name: dns-tcp, port: 53, targetPort: dns-tcp}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-dns
  namespace: {{ .Release.Namespace }}
  labels: {{ include "supercluster.labels" . }}
spec:
  {{- with (.Values.dns).clusterIP }}
  clusterIP: {{ quote . }}
  {{- end }}
  # Nodes serve DNS even while the region has no leader and no pod is ready.
  publishNotReadyAddresses: true
  selector: {{ include "supercluster.labels" . }}
  ports:
    - {name: dns, port: 53, targetPort: dns, protocol: UDP}
    - {name: dns-tcp, port: 53, targetPort: dns-tcp}
