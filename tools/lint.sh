#!/usr/bin/env bash
# Runs go vet's checks, staticcheck and the other linters of tools/analyze, in one pass for each module.
#
#   tools/lint.sh              all code, and `buf breaking` against the last release
#   tools/lint.sh PACKAGE...   only these directories, of any module: tools/lint.sh ./dns ./kubernetes/...
set -euo pipefail
cd "$(dirname "$0")/.."
release=7979c4296

# Cached findings contain absolute paths, but with -trimpath their keys do not. This setting allows no import. It only adds the
# directory to the keys of our own packages, so that clones can share the results for dependencies.
printf '# Written by tools/lint.sh.\ndot_import_whitelist = ["inherit", "clone %s"]\n' "$(pwd | cksum)" >staticcheck.conf
analyze=$PWD/.tools/analyze
go build -C tools -buildvcs=false -ldflags='-s -w' -o "$analyze" ./analyze

# check_analyzers fails if an analyzer misses its seeded fault, or reports something else.
check_analyzers() (
	cd tools/analyze/testdata/faults
	diff <(grep -no '// want .*' ./*.go | sed -E 's,^\./(.*):// want,\1,' | sort) \
		<("$analyze" . | sed -E 's/^([^:]*:[0-9]+):.*\((.*)\)$/\1 \2/' | sort) ||
		{ echo "tools/analyze does not report the findings that its testdata expects" >&2 && exit 1; }
)

# module_of prints the directory of the module that contains a package.
module_of() {
	local dir=$1
	until [ -e "$dir/go.mod" ]; do dir=$(dirname "$dir"); done
	echo "$dir"
}

status=0
if [ $# -eq 0 ]; then
	if ! git rev-parse --quiet --verify "$release^{commit}" >/dev/null; then
		echo "make lint compares with commit $release, which this clone does not have: run git fetch --unshallow" >&2
		exit 1
	fi
	tools/generate.sh --breaking "$release" || status=1
	check_analyzers || status=1
	set -- ./... ./{bench,kubernetes,conformance/gateway-api,tools}/...
fi

packages=$(for package; do package=./${package#./} && echo "$(module_of "${package%/}") $PWD/${package#./}"; done)
for module in $(cut -d ' ' -f 1 <<<"$packages" | sort -u); do
	patterns=()
	while read -r owner pattern; do [ "$owner" != "$module" ] || patterns+=("$pattern"); done <<<"$packages"
	(cd "$module" && "$analyze" -tags grpcnotrace,integration,full "${patterns[@]}") || { echo "lint failed in the module $module" >&2 && status=1; }
done
exit $status
