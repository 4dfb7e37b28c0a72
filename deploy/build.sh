#!/usr/bin/env bash
# Builds the release artifacts: deploy/build.sh [archives] [packages] [image] [chart]
#
#   PLATFORMS   default: linux/amd64 linux/arm64, and for archives darwin/amd64 darwin/arm64
#   DIST        output directory; default dist
#   PGO         the profile for supercluster, or off; the controller is built without one
#   GOFLAGS     passed to Go; with PGO=off and the flags of the tests, the build reuses their compiled packages
#   CA_BUNDLE   the public CAs in the image, for S3, OTLP and HTTPS checks; default: Mozilla's, from the pinned package certifi
#
# The output depends on the commit, the Go version and these settings, but not on the time, directory, user or umask.
set -euo pipefail
cd "$(dirname "$0")/.."
umask 022
export LC_ALL=C TZ=UTC PATH="$PWD/.tools/deploy/bin:$PATH"
export SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct)}
[[ "$* " =~ ^((archives|packages|image|chart) )+$ ]] || { echo "usage: $0 [archives] [packages] [image] [chart]" >&2; exit 2; }
if [[ $* = *packages* ]]; then
	deploy/tools.sh
elif [[ $* = *image* && -z ${CA_BUNDLE:-} ]]; then
	deploy/tools.sh --image
fi

commit=$(git rev-parse HEAD)
version=$(tools/version.sh)
# Package versions must sort: a prerelease before its release, and later commits after their release, by time.
release=${version%-dirty} && release=${release%+*}
number=$(tr - '~' <<<"${release#v}")
[ "$release" = "$version" ] || number+="+git$(date -d "@$SOURCE_DATE_EPOCH" +%Y%m%d%H%M%S).${commit:0:7}"

dist=$(realpath -m "${DIST:-dist}")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$dist"
platforms=${PLATFORMS:-linux/amd64 linux/arm64 darwin/amd64 darwin/arm64}
linux=$(grep -o 'linux/[a-z0-9]*' <<<"$platforms" || true)
host=$(go env GOHOSTOS)/$(go env GOHOSTARCH)
go build -o "$work/pack" ./deploy/pack

# build PLATFORM MODULE PROGRAM PROFILE
build() {
	[ ! -e "$work/$1/$3" ] || return 0
	echo "building $3 $version for $1"
	CGO_ENABLED=0 GOOS=${1%/*} GOARCH=${1#*/} go build -C "$2" -trimpath -buildvcs=false -pgo="$4" \
		-ldflags "-s -w -X main.version=$version -X main.commit=$commit" -o "$work/$1/$3" "./cmd/$3"
}

compile() { build "$1" . supercluster "${PGO:-$PWD/tools/server.pgo}"; }

archives() {
	rm -f "$dist"/supercluster_*.{tar.gz,cdx.json}
	for platform in $platforms; do
		compile "$platform"
		local name="$dist/supercluster_${number}_${platform/\//_}"
		"$work/pack" archive "$work/$platform/supercluster" LICENSE >"$name.tar.gz"
		"$work/pack" sbom "$version" "$work/$platform/supercluster" >"$name.cdx.json"
	done
}

packages() {
	rm -f "$dist"/supercluster[_-]*.{deb,rpm}
	compile "$host"
	local stage=$work/stage
	mkdir -p "$stage/doc"
	cp -r --no-preserve=mode deploy/package "$stage"
	cp -r --no-preserve=mode --parents README.md CHANGELOG.md SECURITY.md docs deploy/config deploy/grafana \
		deploy/agent/*.{yaml,tmpl,service} deploy/package/*.service deploy/helm/values.yaml "$stage/doc"
	cp --no-preserve=mode LICENSE "$stage/doc/copyright"
	for shell in bash fish zsh; do "$work/$host/supercluster" completion $shell >"$stage/completion.$shell"; done
	"$work/$host/supercluster" manual "$stage/man"
	gzip -9n "$stage"/man/*
	for platform in $linux; do
		compile "$platform"
		ln -f "$work/$platform/supercluster" "$stage"
		find "$stage" -exec touch -d "@$SOURCE_DATE_EPOCH" {} +
		for format in deb rpm; do
			(cd "$stage" && ARCH=${platform#*/} PACKAGE_VERSION=$number nfpm package -f package/nfpm.yaml -p $format -t "$dist")
		done
	done
}

image() {
	local directories=() roots=${CA_BUNDLE:-$(python3 -m certifi)}
	for platform in $linux; do
		compile "$platform"
		build "$platform" kubernetes supercluster-controller off
		directories+=("$work/$platform")
	done
	"$work/pack" image "$version" "$commit" "$roots" "${directories[@]}" >"$dist/supercluster.oci.tar"
}

# The packaged chart differs from deploy/helm only in its versions, which include the commit.
chart() {
	rm -f "$dist"/supercluster-*.tgz
	cp -r --no-preserve=mode deploy/helm "$work/supercluster"
	sed -i -e "s/^version: .*/version: ${version#v}/" -e "s/^appVersion: .*/appVersion: \"$version\"/" "$work/supercluster/Chart.yaml"
	tar -c -C "$work" --format=ustar --sort=name --mtime="@$SOURCE_DATE_EPOCH" --owner=0 --group=0 --numeric-owner supercluster |
		gzip -9n >"$dist/supercluster-${version#v}.tgz"
}

for target; do "$target"; done
cd "$dist"
sha256sum supercluster* | tee SHA256SUMS
