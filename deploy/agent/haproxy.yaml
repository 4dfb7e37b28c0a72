# Keeps the servers of an HAProxy backend current. See docs/guides/agent.md.
#
#   supercluster agent --config haproxy.yaml
templates:
  - source: haproxy.cfg.tmpl
    destination: run/haproxy.cfg
    check: haproxy -c -q -f "$CANDIDATE"
    # Replaces the running HAProxy and takes over its listeners, or starts the first one.
    # If systemd runs HAProxy, use: systemctl reload haproxy
    reload: |
      cd run
      start="haproxy -D -f haproxy.cfg -p haproxy.pid"
      test -S haproxy.sock && $start -x haproxy.sock -sf $(cat haproxy.pid) || $start
    # Starts the proxy after a reboot, when the file is already current.
    reload_on_start: true
