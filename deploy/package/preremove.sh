#!/bin/sh
# A removal is `remove` (deb) or 0 (rpm). The server keeps running during an upgrade.
set -e
case "$1" in
remove | 0)
	if [ -d /run/systemd/system ]; then systemctl stop supercluster.service 'supercluster-proxy@*.service'; fi
	if command -v systemctl >/dev/null; then systemctl disable supercluster.service supercluster-proxy@.service || true; fi
	;;
esac
