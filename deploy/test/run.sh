#!/usr/bin/env bash
# Builds a release for this machine's platform and tests it. Requires root. Arguments are passed to unittest: run.sh -k deb
# Set DIST to test a release that is already built.
set -euo pipefail
cd "$(dirname "$0")/../.."
deploy/tools.sh --test
tools/install.sh --promtool
export PATH="$PWD/.tools/deploy/bin:$PWD/.tools/deploy/conda/bin:$PWD/.tools/bin:$PATH"
ruff check --quiet --no-cache --select E4,E7,E9,F $(git ls-files '*.py')
export PGO=off PLATFORMS=linux/$(go env GOHOSTARCH) WORK=$(mktemp -d)
trap 'rm -rf "$WORK"' EXIT
if [ -z "${DIST:-}" ]; then
	export DIST=$WORK/dist
	make release
fi
tools/released.sh bin/supercluster-previous
export RELEASED=$PWD/bin/supercluster-previous
mkdir "$WORK/bin"
tar -xzf "$DIST"/*_"${PLATFORMS/\//_}".tar.gz -C "$WORK/bin"
# Processes, mounts and networks of the tests end with these namespaces, and reach nothing outside.
PATH=$WORK/bin:$PATH unshare --mount --net --pid --fork --kill-child --mount-proc bash -ec '
	mount -t tmpfs tmpfs /run
	ip link set lo up
	ip link add lan address 02:00:00:00:00:01 type bridge
	ip address add 10.0.0.254/24 dev lan
	ip link set lan up
	python3 -B -m unittest discover -v -s deploy/test "$@"
	exit # bash stays process 1, and reaps the containers' bash "$@"
