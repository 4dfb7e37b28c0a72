#!/bin/bash
# Lints, tests, packages or benchmarks the Python library. The tools are installed into .venv.
set -euo pipefail
export SUPERCLUSTER_BINARY
SUPERCLUSTER_BINARY=$(realpath -m "${SUPERCLUSTER_BINARY:-$(dirname "$0")/../../bin/supercluster}")
cd "$(dirname "$0")"
python=${PYTHON:-python3}

fail() {
  echo "check.sh: $1" >&2
  exit "${2:-1}"
}

need() {
  command -v "$1" >/dev/null || fail "$1 is missing; install it with: apt-get install $2"
}

need_server() {
  [ -x "$SUPERCLUSTER_BINARY" ] || fail "$SUPERCLUSTER_BINARY is missing; build it with: make build"
}

install_tools() {
  local wanted
  wanted=$("$python" -V && pwd && cat requirements-dev.txt)
  [ "$wanted" = "$(cat .venv/installed 2>/dev/null)" ] && return
  "$python" -m venv --clear .venv || fail "venv is missing; install it with: apt-get install python3-venv"
  .venv/bin/pip install --quiet --disable-pip-version-check --no-compile -r requirements-dev.txt
  echo "$wanted" >.venv/installed
}

lint() {
  install_tools
  .venv/bin/ruff check
  .venv/bin/ruff format --check
  .venv/bin/mypy
}

run_tests() {
  need_server
  need openssl openssl
  install_tools
  .venv/bin/pytest --quiet
}

# Builds the wheel from the directory, and runs the examples in an environment that has nothing else.
package() {
  need_server
  install_tools
  project=$(mktemp -d)
  trap 'rm -rf "$project"' EXIT
  rm -rf dist
  .venv/bin/pip wheel --quiet --disable-pip-version-check --no-build-isolation --no-index --wheel-dir dist .
  "$python" -m venv --without-pip "$project"
  .venv/bin/pip --python "$project/bin/python" install --quiet --disable-pip-version-check --no-index dist/*.whl
  ls "$project"/lib/*/site-packages/supercluster/py.typed >/dev/null
  # shellcheck disable=SC2016 # The inner shell expands the arguments.
  "$python" tests/servers.py sh -ec '"$0" -I examples/shop.py "$1"; "$0" -I examples/shop_asyncio.py "$1"' "$project/bin/python"
}

bench() {
  need_server
  PYTHONPATH=src "$python" tests/servers.py "$python" tests/bench.py
}

[ $# -gt 0 ] || fail "usage: check.sh lint|test|package|bench ..." 2
need "$python" "python3 python3-venv"
for step; do
  case $step in
  lint | package | bench) "$step" ;;
  test) run_tests ;;
  *) fail "unknown step $step; use lint, test, package or bench" 2 ;;
  esac
done
