# The name of the region. Choose it before the first installation.
region: dc1
# Allows an upgrade to change the name, after the region itself has been renamed.
regionRenamed: false
# The number of voters: 3, 5 or 7. A change adds or removes members. See docs/kubernetes/operations.md.
replicas: 3

# Members that serve reads and proxies, but do not vote. A region has at most 16 members. Empty values default to those of the voters.
readReplicas:
  replicas: 0
  env: []
  resources: {}
  nodeSelector: {}
  tolerations: []

# The backup from which a first installation starts. It has no effect once the region exists.
restore:
  # s3://BUCKET/PREFIX, which uses backupSecret, or a path under /restore.
  from: ""
  # The volume to mount at /restore, such as {persistentVolumeClaim: {claimName: backups}}.
  volume: {}
  # Secret with backup.key, for backups with recipients. Others are decrypted with the secrets.key in keySecret, or with the KMS.
  ageKeySecret: ""
  # As the flags of `supercluster backup restore`. The default is the latest state.
  at: ""
  revision: 0
  chain: ""

# The longest time that a terminating voter keeps running because the majority depends on it.
stopTimeoutSeconds: 86400

# The image built by `make image` and pushed to your registry, with a tag or digest, from the same version as the chart. Required.
image: ""
# The proxies of a Gateway use the Secrets of these names in their own namespace.
imagePullSecrets: []
# An existing service account for the servers, which the chart lets delete their pods. By default, it creates the account RELEASE.
serviceAccountName: ""
clusterDomain: cluster.local

# Unless you set tlsSecret, the chart issues and renews the certificates in the Secrets RELEASE-tls, RELEASE-admin and RELEASE-controller.
certificates:
  # Their lifetime.
  days: 365
  # More host names and IP addresses for the servers, such as those of a load balancer.
  extraNames: []
  # A cert-manager issuer, such as {name: mesh-ca, kind: Issuer}, in place of the generated CA in RELEASE-ca.
  issuerRef: {}

# Your own Secret with tls.crt, tls.key and ca.crt. The certificate must have serverAuth, clientAuth and the names
# *.RELEASE-nodes.NAMESPACE.svc.CLUSTERDOMAIN and RELEASE.NAMESPACE.svc. Renewal does not require a restart.
# If it is set, the chart generates no Secret at all.
tlsSecret: ""
# Your own Secret with secrets.key, for the mesh, secrets, gateway certificates, webhooks and backups.
# Without tlsSecret or a KMS, the default is the generated RELEASE-key.
keySecret: ""
# Secret with s3.ini, the credentials for backup schedules.
backupSecret: ""
# Serves Vault's KV version 2 API on port 8200 of the service. Requires keySecret or a KMS.
vaultAPI: false
# Serves the etcd v3 API on port 2379 of the service and of each pod.
etcdAPI: false

federation:
  # Your own Secret with the four files from `supercluster region init`. Without tlsSecret, the default is the generated RELEASE-identity.
  identitySecret: ""
  # Gives each server a Service with the name of its pod, for the ports 8302/udp and 8303/tcp. Requires networkPolicy.peers.
  service:
    enabled: false
    # LoadBalancer, which requires domain, or ClusterIP.
    type: LoadBalancer
    # $(POD) is replaced with the name of the pod.
    annotations: {}
  # Other regions reach each pod at POD.DOMAIN. The default works only inside this cluster.
  domain: ""
  # Lets the servers store the namespaces with `survive: region`, on their data volumes. They must reach each other at POD.DOMAIN too.
  hostGroup: false

# Fixed addresses for the Services RELEASE and RELEASE-dns, so that the configuration of CoreDNS survives a reinstallation.
# To change one, delete its Service before you upgrade.
service:
  clusterIP: ""
dns:
  clusterIP: ""

# The Jobs that generate the keys and renew the certificates.
setup:
  podAnnotations: {}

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

# Kubernetes fixes these at the first installation. To change them, see "Grow the volumes" in docs/kubernetes/operations.md.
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
  # Sources allowed to reach the API, xDS, DNS and metrics. The chart's pods, injected sidecars and Gateways always reach xDS.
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

# Gateways, by name. Each is a Deployment, a Service and a disruption budget named RELEASE-gateway-NAME. An entry
# overrides gatewayDefaults key by key, as in `imported: {tokenSecret: edge-token, replicas: 3}`.
gateways: {}

gatewayDefaults:
  # The gateway resource that the proxies serve. Its name defaults to that of the entry.
  gateway: ""
  tenant: default
  namespace: default
  # Exactly one of these is required: a Secret whose key `token` is a token with the role proxy, or a Secret with tls.crt and
  # tls.key for a name in config.proxies. Restart the Deployment after you replace a certificate.
  tokenSecret: ""
  tlsSecret: ""
  # Secret whose key ca.crt is the CA of the servers. Only that key is mounted. Defaults to the TLS Secret of the servers.
  caSecret: ""
  # envoy, or builtin for the proxy in the image of the servers.
  engine: envoy
  # Envoy's image. It must have `envoy` on its PATH.
  image: envoyproxy/envoy:v1.40.0
  replicas: 2
  # The ports of the gateway's listeners, with an optional servicePort and protocol. A new pod waits until the first TCP port is open.
  ports:
    - {name: http, port: 80}
  # More flags for `supercluster proxy run`, such as --secrets=FILE.
  extraArgs: []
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
  # How long a pod keeps serving after it is removed from the Service, while it asks HTTP clients to reconnect.
  drainSeconds: 20
  resources:
    requests: {cpu: 250m, memory: 256Mi}
    limits: {memory: 512Mi}
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  podAnnotations: {}

# The controller injects sidecars, and registers the Services of labelled namespaces. See docs/kubernetes/injection.md.
controller:
  enabled: false
  replicas: 2
  # The tenant of the services, and the name of the cluster's issuer. Each cluster of a region needs its own name.
  tenant: default
  clusterName: kubernetes
  # The value of the namespace label supercluster.io/inject. Each release in a cluster needs its own.
  injectValue: enabled
  # Each of these three lets the controller read the Secrets of all namespaces. The first two also let it manage Deployments,
  # Services and service accounts there. Only one release in a cluster can enable them.
  # Serves the GatewayClass supercluster. Install the CRDs of the Gateway API separately.
  gatewayAPI: false
  # Creates and serves the IngressClass supercluster.
  ingress: false
  # Installs and serves the custom resources of the group supercluster.io.
  customResources: false
  # The roles that a WorkloadBinding can grant in its namespace, such as [reader].
  bindingRoles: []
  # The proxies that the controller runs for each Gateway, and for the IngressClass.
  gateway:
    # For the engine envoy. The image must have `envoy` on its PATH. Defaults to sidecar.image.
    envoyImage: ""
    resources:
      requests: {cpu: 100m, memory: 128Mi}
      limits: {memory: 512Mi}
  # Unless the chart issues the certificates, one of these is required: a Secret whose key `token` is a region-wide token with the
  # role admin, or a Secret with tls.crt and tls.key for a name in config.operators.
  tokenSecret: ""
  tlsSecret: ""
  resources:
    requests: {cpu: 50m, memory: 128Mi}
    limits: {memory: 512Mi}
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  podAnnotations: {}
  sidecar:
    # envoy, or builtin for the proxy in the image of the servers. The pod annotation supercluster.io/engine overrides it.
    engine: envoy
    # For the pods whose engine is envoy. The image must have `envoy` on its PATH.
    image: envoyproxy/envoy:v1.40.0
    resources:
      requests: {cpu: 50m, memory: 96Mi}
      limits: {memory: 512Mi}
