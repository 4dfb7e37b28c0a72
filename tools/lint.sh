#!/usr/bin/env bash
# The checks of `make lint` that compare the checkout with the last release: golangci-lint on new
# code, and `buf breaking` on the API.
set -euo pipefail
cd "$(dirname "$0")/.."
release=810831a # also in .golangci.yml
golangci_version=v2.15.0

if ! git rev-parse --quiet --verify "$release^{commit}" >/dev/null; then
	echo "make lint compares with commit $release, which this clone does not have: run git fetch --unshallow" >&2
	exit 1
fi

tools/generate.sh --breaking "$release"

golangci=$PWD/.tools/golangci-lint-$golangci_version
[ -x "$golangci/golangci-lint" ] ||
	GOBIN=$golangci go install -ldflags=-w "github.com/golangci/golangci-lint/v2/cmd/golangci-lint@$golangci_version"
"$golangci/golangci-lint" run ./...
(cd bench && "$golangci/golangci-lint" run ./...)
