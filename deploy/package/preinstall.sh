#!/bin/sh
# The user must exist before the files are unpacked: its group owns the configuration.
set -e
getent group supercluster >/dev/null || groupadd --system supercluster
getent passwd supercluster >/dev/null ||
	useradd --system --gid supercluster --home-dir /var/lib/supercluster --no-create-home --shell /usr/sbin/nologin supercluster
