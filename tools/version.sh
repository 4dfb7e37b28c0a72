#!/usr/bin/env bash
# Prints the version of the checkout: the number in VERSION and the commit, such as 0.5.0+1a2b3c4, or the commit's tag if it has one.
# Uncommitted changes add -dirty. internal/base/version derives the same string in a plain `go build`.
set -euo pipefail
cd "$(dirname "$0")/.."
version=$(<internal/base/version/VERSION)
if [ -e .git ] && commit=$(git rev-parse HEAD 2>/dev/null); then
	version=$(git describe --tags --exact-match --match 'v[0-9]*' 2>/dev/null || echo "$version+${commit:0:7}")
	git diff --quiet HEAD || version+=-dirty
fi
echo "$version"
