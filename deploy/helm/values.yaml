# Neither can change after the first installation. replicas must be 3, 5 or 7.
region: dc1
replicas: 3

# The image built by `make image` and pushed to your registry, with a tag or digest. Required.
image: ""
imagePullSecrets: []
clusterDomain: cluster.local

# Secret with tls.crt, tls.key and ca.crt, as written by cert-manager. The certificate must have serverAuth, clientAuth and the names
# *.RELEASE-nodes.NAMESPACE.svc.CLUSTERDOMAIN and RELEASE.NAMESPACE.svc. Renewal does not require a restart. Required.
tlsSecret: ""
# Secret with secrets.key, for storing secrets, gateway certificates and webhooks.
keySecret: ""
# Secret with s3.ini, the credentials for backup schedules.
backupSecret: ""
# Serves Vault's KV version 2 API on port 8200 of the service. Requires keySecret or a KMS.
vaultAPI: false
# Serves the etcd v3 API on port 2379 of the service and of each pod.
etcdAPI: false

federation:
  # Secret with the four files from `supercluster region init`. Set it at the first installation if the region might ever have peers.
  identitySecret: ""
  # Other regions reach each pod at POD.DOMAIN. Defaults to the domain of the headless service.
  domain: ""
  # Image that copies the identity, because the server rejects group-readable keys such as mounted secrets. Requires sh and cp.
  initImage: busybox:1.37

# Additional keys from docs/configuration.md. A change triggers a rolling restart. The lists contain the names of client certificates.
# Set them to [] if all clients use tokens.
config:
  operators: [ops]
  readers: [prometheus]
  proxies: [edge=default]
  # dns: {tenants: [shop]} # also serves web.service.shop.tenant.sc.internal, to every DNS client
  log: {format: json}

# Keep GOMEMLIMIT at 90% of the memory limit.
env:
  - {name: GOMEMLIMIT, value: 1800MiB}
resources:
  requests: {cpu: "1", memory: 2Gi}
  limits: {memory: 2Gi}

# leader: a pod is ready while it can reach a leader, so the disruption budget preserves the quorum.
# local: a pod is also ready without a leader. A drain can then evict a second pod while one is partitioned.
readiness: leader

storage:
  size: 20Gi
  className: "" # defaults to the cluster's default storage class

# The audit log is on the data volume, where it uses up to config.audit.max-size. Set a size to give it a volume of its own.
# This cannot change after the first installation.
auditStorage:
  size: ""
  className: ""

# DoNotSchedule or ScheduleAnyway. DoNotSchedule for zones requires a zone label on the Kubernetes nodes.
spread:
  zones: ScheduleAnyway
  hosts: DoNotSchedule
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}

# Only the region's pods can reach Raft. Egress is unrestricted, because health checks must reach every instance.
networkPolicy:
  enabled: true
  # Sources allowed to reach the API, xDS, DNS and metrics. If empty, only the region's pods.
  clients:
    - namespaceSelector: {}
  # Networks of other regions, such as `- ipBlock: {cidr: 10.2.0.0/16}`.
  peers: []

serviceMonitor:
  enabled: false
  # Secret with tls.crt, tls.key and ca.crt for a name in config.readers. With tokenSecret, only ca.crt is used, by default that of the servers.
  tlsSecret: ""
  # Secret whose key `token` is a region-wide token with the role reader. It replaces the client certificate.
  tokenSecret: ""
  interval: 15s
  labels: {}

# Gives the servers a service account that can list and watch EndpointSlices, for discovery resources with kubernetes.in_cluster.
discovery:
  enabled: false
  # The Kubernetes namespaces that they can read; list the same in the discovery resource. If empty, the whole cluster.
  namespaces: []

# Envoy gateways, by name. Each is a Deployment, a Service and a disruption budget named RELEASE-gateway-NAME. An entry
# overrides gatewayDefaults key by key, as in `imported: {tokenSecret: edge-token, replicas: 3}`.
gateways: {}

gatewayDefaults:
  # The gateway resource that the proxies serve. Its name defaults to that of the entry.
  gateway: ""
  tenant: default
  namespace: default
  # Exactly one of these is required: a Secret whose key `token` is a token with the role proxy, or a Secret with tls.crt and
  # tls.key for a name in config.proxies. Restart the Deployment after you replace the token.
  tokenSecret: ""
  tlsSecret: ""
  # Secret whose key ca.crt is the CA of the servers. Only that key is mounted. Defaults to the tlsSecret of the servers.
  caSecret: ""
  # The image must have `envoy` and `sleep` on its PATH.
  image: envoyproxy/envoy:v1.40.0
  replicas: 2
  # The ports of the gateway's listeners, with an optional servicePort and protocol. The probes connect to the first TCP port.
  ports:
    - {name: http, port: 80}
  serviceType: LoadBalancer
  serviceAnnotations: {}
  # Local preserves the addresses of clients. It does not apply to the type ClusterIP.
  externalTrafficPolicy: Local
  # TLS Secrets for listeners. Each is mounted at /etc/gateway-tls/NAME.
  certificateSecrets: []
  # Directories from which routes can serve files or use Unix sockets, and the volumes that hold them.
  allowPaths: []
  volumes: []
  volumeMounts: []
  # The finest level at which Envoy counts requests: routes, services or listeners. Fewer statistics use less CPU.
  stats: routes
  # Envoy's worker threads.
  concurrency: 2
  # How long a pod keeps serving after it is removed from the Service.
  drainSeconds: 20
  resources:
    requests: {cpu: 250m, memory: 256Mi}
    limits: {memory: 512Mi}
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  podAnnotations: {}
