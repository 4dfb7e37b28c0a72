# Three single-node regions on this machine, for trying out federation. See docs/getting-started/install.md for the steps: prepare.sh, up, peer.sh.
name: supercluster

x-server: &server
  image: ${SUPERCLUSTER_IMAGE:-supercluster:local}
  # With --bootstrap, a deleted data directory becomes an empty region. Do not use this in production.
  command: [server, --config, /etc/supercluster/server.yaml, --bootstrap]
  user: ${OWNER:?run ./prepare.sh first}
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  tmpfs: [/tmp]
  restart: unless-stopped
  stop_grace_period: 1m
  healthcheck:
    test: [CMD, supercluster, status, --ca, /etc/supercluster/ca.pem, --cert, /etc/supercluster/n1.pem, --key, /etc/supercluster/n1.key]
    interval: 5s
    start_period: 30s

services:
  eu:
    <<: *server
    ports: ["127.0.0.1:18500:8500", "127.0.0.1:18502:8502", "127.0.0.1:12379:2379"]
    volumes: ["./state/eu/etc:/etc/supercluster:ro,z", "./state/eu/data:/var/lib/supercluster:z"]
  us:
    <<: *server
    ports: ["127.0.0.1:28500:8500", "127.0.0.1:28502:8502", "127.0.0.1:22379:2379"]
    volumes: ["./state/us/etc:/etc/supercluster:ro,z", "./state/us/data:/var/lib/supercluster:z"]
  ap:
    <<: *server
    ports: ["127.0.0.1:38500:8500", "127.0.0.1:38502:8502", "127.0.0.1:32379:2379"]
    volumes: ["./state/ap/etc:/etc/supercluster:ro,z", "./state/ap/data:/var/lib/supercluster:z"]
