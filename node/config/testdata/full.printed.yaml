region: eu-1
node: n2
data-dir: /var/lib/supercluster
members:
  n1: 10.0.0.1:8300
  n2: 10.0.0.2:8300
  n3: '[fd00::3]:8300'
role: voter
standby:
  after: 10m0s
upgrade:
  finish: auto
listen:
  http: 0.0.0.0:8500
  grpc: '[::]:8502'
  dns: 0.0.0.0:53
  raft: 10.0.0.2:8300
  federation: 127.0.0.1:8302
  probe: 127.0.0.1:8303
  admin: 127.0.0.1:8505
  vault: ""
  etcd: ""
advertise:
  http: n2.example.org:8500
  grpc: n2.example.org:8502
  federation: 127.0.0.1:8302
  probe: ""
  etcd: ""
identity:
  dir: ""
  region: region.yaml
  feed-key: feed.key
  ca-key: ca.key
  ca-cert: ca.crt
tls:
  cert: n2.pem
  key: n2.key
  client-ca: ca.pem
backup:
  credentials: ""
  paused: false
webhooks:
  paused: false
discovery:
  in-cluster: false
  paused: false
http:
  hosts: [registry.example.org]
ofrep:
  origins: ['https://shop.example.org']
operators: [ops.example.org, 'spiffe://example.org/ops']
readers: [grafana.example.org]
proxies: ['*.edge.example.org']
authenticators: []
secrets:
  key: ""
  previous-key: ""
  kms:
    type: ""
    address: ""
    namespace: ""
    mount: ""
    key: ""
    token-file: ""
    ca: ""
    decrypt-only: false
mesh:
  leaf-ttl: 1h0m0s
xds:
  max-streams: 0
  new-stream-rate: 1000
  rebalance: true
ui:
  enabled: true
  dir: ""
  regions: []
consul:
  enabled: true
  blocking-queries: 16384
  dead-node-timeout: 72h0m0s
dns:
  domain: sc.internal
  aliases: [consul]
  tenants: []
  ttl: 1m30s
  rate: -1
  trusted: [127.0.0.0/8, '::1']
  consul: false
  consul-domain: consul
health:
  allow-link-local: true
federation:
  copies: false
  host-group: true
  relayed-snapshots: false
limits:
  read-rate: 500000
  write-rate: 200000
  open-rate: 5000
  watches: 100
log:
  level: warn
  format: json
otlp:
  endpoint: http://127.0.0.1:4317
  sample: ""
audit:
  enabled: true
  reads: false
  dir: ""
  file-size: 64MiB
  file-age: 24h0m0s
  max-size: 1GiB
  retention: 2160h0m0s
  buffer: 4MiB
  export-file: ""
  export-otlp: ""
timeline:
  enabled: true
  retention: 24h0m0s
  max-size: 512MiB
raft:
  election-timeout: 200ms
