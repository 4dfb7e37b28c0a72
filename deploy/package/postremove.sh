#!/bin/sh
# Data and keys may be the last copy of a region, so even a purge keeps them and the user who owns them.
set -e
if [ -d /run/systemd/system ]; then systemctl daemon-reload; fi
if [ "$1" = purge ] && [ -d /var/lib/supercluster ] && ! rmdir /var/lib/supercluster 2>/dev/null; then
	echo "The data in /var/lib/supercluster is kept. Delete it when you no longer need it."
fi
