#!/usr/bin/env bash
# The checks of `make lint` that compare the checkout with the last release: golangci-lint on new
# code, and `buf breaking` on the API.
set -euo pipefail
cd "$(dirname "$0")/.."
release=810831a # also in .golangci.yml
golangci_version=2.12.2

if ! git rev-parse --quiet --verify "$release^{commit}" >/dev/null; then
	echo "make lint compares with commit $release, which this clone does not have: run git fetch --unshallow" >&2
	exit 1
fi

tools/generate.sh --breaking "$release"

# Compiling it takes a minute, so conda-forge's build is used where micromamba is installed.
prefix=$PWD/.tools/golangci-lint-$golangci_version
golangci=$prefix/bin/golangci-lint
[ -x "$golangci" ] ||
	micromamba create -y -q -p "$prefix" --override-channels -c conda-forge "golangci-lint=$golangci_version" >/dev/null 2>&1 ||
	GOBIN=$prefix/bin go install -ldflags=-w "github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v$golangci_version"
"$golangci" run ./...
(cd bench && "$golangci" run ./...)
