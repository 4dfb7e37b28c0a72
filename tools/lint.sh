#!/usr/bin/env bash
# The checks of `make lint` that compare the checkout with a release: `buf breaking` on the API of
# the last one, and golangci-lint on the code since the earlier one that .golangci.yml names.
set -euo pipefail
cd "$(dirname "$0")/.."
release=5ca196e
linted_since=$(sed -n 's/^ *new-from-rev: //p' .golangci.yml)
golangci_version=2.12.2

for commit in "$release" "$linted_since"; do
	if ! git rev-parse --quiet --verify "$commit^{commit}" >/dev/null; then
		echo "make lint compares with commit $commit, which this clone does not have: run git fetch --unshallow" >&2
		exit 1
	fi
done

tools/generate.sh --breaking "$release"

# Compiling it takes a minute, so conda-forge's build is used where micromamba is installed.
prefix=$PWD/.tools/golangci-lint-$golangci_version
golangci=$prefix/bin/golangci-lint
[ -x "$golangci" ] ||
	micromamba create -y -q -p "$prefix" --override-channels -c conda-forge "golangci-lint=$golangci_version" >/dev/null 2>&1 ||
	GOBIN=$prefix/bin go install -ldflags=-w "github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v$golangci_version"
"$golangci" run ./...
(cd bench && "$golangci" run ./...)
(cd kubernetes && "$golangci" run ./...)
(cd conformance/gateway-api && "$golangci" run ./...)
