#!/bin/bash
# Lints, tests, packages or benchmarks the Rust library. All steps share one target directory.
set -euo pipefail
export SUPERCLUSTER_BINARY CARGO_TARGET_DIR
SUPERCLUSTER_BINARY=$(realpath -m "${SUPERCLUSTER_BINARY:-$(dirname "$0")/../../bin/supercluster}")
CARGO_TARGET_DIR=$(realpath -m "${CARGO_TARGET_DIR:-$(dirname "$0")/target}")
cd "$(dirname "$0")"

fail() {
  echo "check.sh: $1" >&2
  exit "${2:-1}"
}

need_server() {
  [ -x "$SUPERCLUSTER_BINARY" ] || fail "$SUPERCLUSTER_BINARY is missing; build it with: make build"
}

# Runs a program with the URL of a new server as its argument.
with_server() (
  log=$(mktemp)
  server=
  trap 'kill $server 2>/dev/null && wait; rm -f "$log"' EXIT
  for _ in 1 2 3 4 5; do # a port may be taken
    offset=$((10000 + RANDOM % 10000))
    "$SUPERCLUSTER_BINARY" dev --port-offset $offset >"$log" 2>&1 &
    server=$!
    for _ in $(seq 600); do
      if grep -q 'ready in' "$log"; then
        "$1" "http://127.0.0.1:$((8500 + offset))"
        return
      fi
      kill -0 $server 2>/dev/null || continue 2
      sleep 0.1
    done
    break
  done
  fail "the server did not start: $(cat "$log")"
)

lint() {
  cargo fmt --version >/dev/null || fail "rustfmt is missing; install it with: rustup component add rustfmt"
  cargo clippy --version >/dev/null || fail "clippy is missing; install it with: rustup component add clippy"
  cargo fmt --check
  cargo clippy --quiet --locked --all-targets -- -D warnings
}

run_tests() {
  need_server
  # Most tests wait, so more threads than cores finish sooner.
  cargo test --quiet --locked --lib --test suite -- --test-threads 8
  cargo test --quiet --locked --doc
}

# Builds the crate, and runs the example in a new project that depends on the unpacked archive.
package() {
  need_server
  local work=$CARGO_TARGET_DIR/package-check
  rm -rf "$work" "$CARGO_TARGET_DIR"/package/supercluster-*.crate
  mkdir -p "$work/supercluster" "$work/shop/src"
  cargo package --quiet --locked --allow-dirty --no-verify
  tar -xmzf "$CARGO_TARGET_DIR"/package/supercluster-*.crate -C "$work/supercluster" --strip-components 1
  cp "$work/supercluster/examples/shop.rs" "$work/shop/src/main.rs"
  # With the same versions and profile, the dependencies are not compiled again.
  cp Cargo.lock "$work/shop"
  cat - <(sed -n '/^\[profile.dev\]/,$p' Cargo.toml) >"$work/shop/Cargo.toml" <<END
[package]
name = "shop"
edition = "2024"

[dependencies]
serde = { version = "1", features = ["derive"] }
serde_json = "1"
supercluster = { path = "../supercluster" }

END
  cargo build --quiet --manifest-path "$work/shop/Cargo.toml"
  with_server "$CARGO_TARGET_DIR/debug/shop" >"$work/output"
  diff -u - "$work/output" <<END
max is 5
max is now 10
max is from the service layer
checkout is false (ERROR)
greeter says hello
END
}

bench() {
  need_server
  cargo build --quiet --locked --release --example bench
  with_server "$CARGO_TARGET_DIR/release/examples/bench"
}

[ $# -gt 0 ] || fail "usage: check.sh lint|test|package|bench ..." 2
command -v cargo >/dev/null || fail "cargo is missing; install it with: rustup toolchain install stable"
for step; do
  case $step in
  lint | package | bench) "$step" ;;
  test) run_tests ;;
  *) fail "unknown step $step; use lint, test, package or bench" 2 ;;
  esac
done
