# Both are fixed at the first installation. replicas is 3, 5 or 7.
region: dc1
replicas: 3

# Where you pushed the result of `make image`, with a tag or digest. Required.
image: ""
imagePullSecrets: []
clusterDomain: cluster.local

# Secret with tls.crt, tls.key and ca.crt, as cert-manager writes it. The certificate needs serverAuth and clientAuth, and the names
# *.RELEASE-nodes.NAMESPACE.svc.CLUSTERDOMAIN and RELEASE.NAMESPACE.svc. A renewal needs no restart. Required.
tlsSecret: ""
# Secret with secrets.key, to store certificates of gateways.
keySecret: ""
# Secret with s3.ini, the credentials of backup schedules.
backupSecret: ""

federation:
  # Secret with the four files of `supercluster region init`. Give it at the first installation if the region may ever have peers.
  identitySecret: ""
  # Other regions reach each pod at POD.DOMAIN. Empty: the domain of the headless service.
  domain: ""
  # Copies the identity, since the server refuses keys that a group can read, as those of a mounted secret are. Needs sh and cp.
  initImage: busybox:1.37

# Further keys of docs/configuration.md. A change restarts the pods one by one.
config:
  operators: [ops]
  readers: [prometheus]
  proxies: [edge=default]
  log: {format: json}

# Keep GOMEMLIMIT at nine tenths of the memory limit.
env:
  - {name: GOMEMLIMIT, value: 1800MiB}
resources:
  requests: {cpu: "1", memory: 2Gi}
  limits: {memory: 2Gi}

# leader: a pod is ready while it can reach a leader, so the disruption budget keeps a majority.
# local: a pod is also ready without a leader. A drain may then evict a second pod while one is cut off.
readiness: leader

storage:
  size: 20Gi
  className: "" # empty: the cluster's default

# DoNotSchedule or ScheduleAnyway. DoNotSchedule for zones needs a zone label on the machines.
spread:
  zones: ScheduleAnyway
  hosts: DoNotSchedule
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}

# Raft is open to the region's pods only. Egress is not limited: health checks go wherever instances are.
networkPolicy:
  enabled: true
  # Who reaches API, xDS, DNS and metrics. Empty: nobody but the region's pods.
  clients:
    - namespaceSelector: {}
  # Where other regions are, such as `- ipBlock: {cidr: 10.2.0.0/16}`.
  peers: []

serviceMonitor:
  enabled: false
  # Secret with tls.crt, tls.key and ca.crt of a name in config.readers.
  tlsSecret: ""
  interval: 15s
  labels: {}
