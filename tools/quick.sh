#!/usr/bin/env bash
# The short loop beside `make test`: the linters and the unit tests of the packages that changed.
#
#   tools/quick.sh             what is not committed, and what this branch has and main has not; on main the last commit
#   BASE=COMMIT tools/quick.sh what changed since that commit
set -euo pipefail
cd "$(dirname "$0")/.."
export PATH="$PWD/.tools/bin:$PATH"
tool=(go tool -modfile=tools/go.mod)

# A branch whose upstream has all of it is compared with main.
base_commit() {
  local head ref base
  head=$(git rev-parse HEAD)
  if [ "$(git branch --show-current)" = main ]; then
    git rev-parse -q --verify HEAD~1 || echo "$head"
    return
  fi
  for ref in '@{upstream}' main origin/main; do
    base=$(git merge-base HEAD "$ref" 2>/dev/null) || continue
    [ "$base" = "$head" ] || break
  done
  echo "${base:-$head}"
}

base=$(git rev-parse --verify "${BASE:-$(base_commit)}^{commit}")
changed=$({ git diff --name-only "$base" --; git ls-files --others --exclude-standard; } | sort -u)
# A change of test data is one of its package, which may have been removed.
mapfile -t packages < <(sed -e 's,/testdata/.*,/x,' <<<"$changed" | grep / | grep -v -e '^api/gen/' | xargs -r -n1 dirname | sort -u |
  while read -r dir; do compgen -G "$dir/*.go" >/dev/null && echo "./$dir"; done)
mapfile -t files < <(grep '\.go$' <<<"$changed" | grep -v '^api/gen/' | while read -r file; do [ -f "$file" ] && echo "$file"; done)

echo "since $(git log -1 --format='%h %s' "$base"): ${#files[@]} Go files in ${#packages[@]} packages"
if [ ${#files[@]} -gt 0 ]; then
  unformatted=$("${tool[@]}" gofumpt -l "${files[@]}")
  [ -z "$unformatted" ] || { echo "not formatted (gofumpt):"; echo "$unformatted"; exit 1; }
fi
[ ${#packages[@]} -eq 0 ] || tools/lint.sh "${packages[@]}"
mapfile -t tested < <(for dir in "${packages[@]}"; do compgen -G "$dir/*_test.go" >/dev/null && echo "$dir"; done)
go test -vet=off ./internal/dev/lint
if [ ${#tested[@]} -gt 0 ] && [ -n "$(tools/test.sh run -list unit "${tested[@]}")" ]; then tools/test.sh run unit "${tested[@]}" -- -short; fi
# These directories have no unit tier, but their untagged tests start no servers.
printf '%s\n' "${tested[@]}" | { grep -E '^\./(cmd|migrate|internal/dev|test/testutil)/' || true; } | xargs -r go test -vet=off -short
echo "left out, and run by make lint and make test-all: other tiers, tests that skip with -short, and packages that only import what changed"
