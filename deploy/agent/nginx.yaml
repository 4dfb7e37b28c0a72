# Keeps the servers of an NGINX upstream current. See docs/guides/agent.md.
#
#   supercluster agent --config nginx.yaml
templates:
  - source: nginx.conf.tmpl
    destination: run/nginx.conf
    check: nginx -p "$PWD/run" -e stderr -t -q -c "$CANDIDATE"
    # Reloads the running NGINX, or starts it.
    # If systemd runs NGINX, use: systemctl reload nginx
    reload: |
      set -- -p "$PWD/run" -e stderr -c nginx.conf
      # After a reboot, the ID in the file may belong to another process.
      master() { pid=$(cat run/nginx.pid) && { cat "/proc/$pid/cmdline" || ps -o args= -p "$pid"; } | grep -q 'nginx: master'; }
      master 2>/dev/null && nginx "$@" -s reload || nginx "$@"
    # Starts the proxy after a reboot, when the file is already current.
    reload_on_start: true
