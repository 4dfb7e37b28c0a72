#!/usr/bin/env bash
# Builds a released version, from which tests upgrade: tools/released.sh [--optimized] FILE [COMMIT]. The default is the last release.
# --optimized builds it like its packages, without cgo and with its own profile, for the benchmarks.
# A clone without its history has no such commit: then there is no file, and the tests say that they did not run.
set -euo pipefail
cd "$(dirname "$0")/.."
flags=(-pgo=off -ldflags=-w)
if [ "${1:-}" = --optimized ]; then
	flags=(-pgo=tools/server.pgo "-ldflags=-s -w")
	shift
fi
commit=${2:-7979c4296} # docs/internals/formats.md lists the releases with their feature levels
out="$PWD/$1"
if ! git rev-parse --quiet --verify "$commit^{commit}" >/dev/null 2>&1; then
	rm -f "$out"
	echo "SKIP: $1: this clone does not have commit $commit, so nothing is upgraded from it: git fetch --unshallow" >&2
	exit 0
fi
# Always the same directory, and the flags of `make build`: so all but the program's own packages is compiled already.
dir=.tools/released/$commit
rm -rf "$dir"
mkdir -p "$dir"
git archive "$commit" | tar -x -C "$dir"
cd "$dir"
# An existing file is linked again only if it is out of date.
CGO_ENABLED=0 go build -trimpath -buildvcs=false "${flags[@]}" -o "$out" ./cmd/supercluster
