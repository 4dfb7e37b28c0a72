#!/bin/sh
# A first installation is `configure` without a version (deb) or 1 (rpm). It starts nothing: only the operator knows whether the node
# founds a region or joins one.
set -e
[ -d /var/lib/supercluster ] || install -d -o supercluster -g supercluster -m 0700 /var/lib/supercluster
case "$1:${2:-}" in
configure: | 1:) echo "SuperCluster is installed but not started. For the next steps, see /usr/share/doc/supercluster/docs/getting-started/install.md" ;;
esac
if [ -d /run/systemd/system ]; then
	systemctl daemon-reload
	# Without a quorum the node does not become ready, and the package manager must not wait for that.
	systemctl --no-block try-restart supercluster.service 'supercluster-proxy@*.service' || true
fi
