#!/usr/bin/env bash
# Checks the Python, Node.js and Rust libraries. The check.sh of each installs what it needs.
#
#   tools/clients.sh lint      linters and type checkers
#   tools/clients.sh short     each library's tests
#   tools/clients.sh test      each library's tests and package, then the scenarios with every client
#   tools/clients.sh released  the tests and scenarios of the last release, with its four libraries and the current server
set -euo pipefail
cd "$(dirname "$0")/.."
export SUPERCLUSTER_BINARY="$PWD/bin/supercluster"

each() { for language in python node rust; do "client/$language/check.sh" "$1"; done; }
scenarios() { SUPERCLUSTER_SDKS=all go test -tags grpcnotrace,integration,full -count=1 -vet=off -ldflags=-w -timeout 1200s ./client/scenario; }

# lint_docs_tool checks tools/docs with the linter and the type checker of the Python library.
lint_docs_tool() {
	local bin=client/python/.venv/bin settings=(--no-cache --config client/python/pyproject.toml --line-length 140 tools/docs)
	$bin/ruff check "${settings[@]}"
	$bin/ruff format --check "${settings[@]}"
	$bin/mypy --strict --ignore-missing-imports --cache-dir client/python/.mypy_cache tools/docs
}

release=7979c4296

# enter_release changes to a new copy of the release.
enter_release() {
	local dir=$PWD/.tools/released-clients/$release level file
	level=$(sed -n 's/.*"feature level \([0-9]*\)".*/\1/p' client/scenario/failover_test.go)
	if ! git rev-parse --quiet --verify "$release^{commit}" >/dev/null 2>&1; then
		echo "this clone does not have commit $release: git fetch --unshallow" >&2
		exit 1
	fi
	rm -rf "$dir/source"
	mkdir -p "$dir/source"
	# Without its main package, no test can build the release's own server.
	git archive "$release" -- . ':!cmd/supercluster' | tar -x -C "$dir/source"
	# These tests of the release expect that a request ID can be reused, and that a restore repeats revisions.
	for file in client/python/tests/test_watch.py client/node/test/server.test.mjs client/scenario/resync_test.go; do
		sed 's,supercluster/test/testutil,supercluster/internal/testutil,' "$file" >"$dir/source/$file"
	done
	cd "$dir/source"
	# The fixture waits until a new region has the release's feature level, but a newer server goes past it.
	find client -name '*_test.go' -exec perl -pi -e "s/\"feature level \\d+\"/\"feature level $level\"/" {} +
	# In a shared directory, the released and the current driver would replace each other.
	export CARGO_TARGET_DIR=$dir/cargo
}

case "${1:-}" in
lint)
	each lint
	lint_docs_tool
	;;
short) each test ;;
test)
	each test
	each package
	scenarios
	;;
released)
	"$SUPERCLUSTER_BINARY" version
	enter_release
	go test -tags grpcnotrace,integration,full -count=1 -vet=off -ldflags=-w -skip '^TestScenarios$' ./client/...
	each test
	scenarios
	;;
*) echo "usage: tools/clients.sh lint|short|test|released" >&2 && exit 2 ;;
esac
