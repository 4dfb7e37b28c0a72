#!/bin/sh
# The users must exist before the files are unpacked: their groups own the configuration.
set -e
for name in supercluster supercluster-proxy; do
	getent group "$name" >/dev/null || groupadd --system "$name"
	getent passwd "$name" >/dev/null ||
		useradd --system --gid "$name" --home-dir "/var/lib/$name" --no-create-home --shell /usr/sbin/nologin "$name"
done
