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
      test -s run/nginx.pid && nginx "$@" -s reload || nginx "$@"
