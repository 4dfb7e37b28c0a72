# Every key that a three-node region usually sets.
region: eu-1
node: n2
data-dir: /var/lib/supercluster
members: {n1: 10.0.0.1:8300, n2: 10.0.0.2:8300, n3: "[fd00::3]:8300"}
listen:
  http: 0.0.0.0:8500
  grpc: "[::]:8502"
  dns: 0.0.0.0:53
  federation:
advertise: {http: n2.example.org:8500, grpc: n2.example.org:8502}
identity: {region: region.yaml, feed-key: feed.key, ca-key: ca.key, ca-cert: ca.crt}
tls: {cert: n2.pem, key: n2.key, client-ca: ca.pem}
http: {hosts: [registry.example.org]}
ofrep: {origins: ["https://shop.example.org"]}
operators: [ops.example.org, "spiffe://example.org/ops"]
readers: [grafana.example.org]
proxies: ["*.edge.example.org"]
dns:
  aliases: [consul]
  ttl: 1m30s
  rate: -1
health: {allow-link-local: true}
limits:
  watches: 100
log: {level: warn, format: json}
otlp: {endpoint: "http://127.0.0.1:4317"}
federation: {copies: false, host-group: true, relayed-snapshots: false}
