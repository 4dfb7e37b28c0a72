#!/usr/bin/env bash
# Generates api/gen, the kind reference (docs/reference/kinds), the JSON Schema of apply documents and
# the chart's CustomResourceDefinitions from api/proto. It works offline once the Go modules are downloaded.
#
# With a directory as its argument, for `make generate-check`, it changes no committed file: the
# code goes to that directory, and the script fails if the committed reference is stale.
# With `--breaking COMMIT` it generates nothing, and fails if the API is incompatible with COMMIT's.
#
# Third-party .proto files come from Go modules, so nothing is vendored. buf only accepts modules
# inside its workspace, so they are copied with ours into a scratch workspace that git ignores.
set -euo pipefail
cd "$(dirname "$0")/.."
out=${1:-api/gen}
scratch=.generate
rm -rf "$scratch"
mkdir -p "$scratch/own" "$scratch/third/google/api" "$scratch/out"
trap 'rm -rf "$scratch"' EXIT

dir_of() { (cd tools && go mod download "$1" && go list -m -f '{{.Dir}}' "$1"); }
validate=$(dir_of github.com/bufbuild/protovalidate)
googleapis=$(dir_of github.com/gogo/googleapis)
cp -r "$validate/proto/protovalidate/buf" "$scratch/third/"
cp "$googleapis"/google/api/{annotations,http}.proto "$scratch/third/google/api/"
cp -r api/proto/. "$scratch/own/"
chmod -R u+w "$scratch"
cp tools/buf.yaml "$scratch/buf.yaml"

# Compiling buf takes a minute, so its authors' build of the same version is used where npm can install it.
version=$(cd tools && go list -m -f '{{.Version}}' github.com/bufbuild/buf)
prefix=$PWD/.tools/buf-$version
program=$prefix/node_modules/.bin/buf
[ -x "$program" ] ||
  npm install --silent --no-audit --no-fund --ignore-scripts --prefix "$prefix" "@bufbuild/buf@${version#v}" >/dev/null 2>&1 ||
  program=$(go tool -modfile=tools/go.mod -n buf)
buf() { "$program" "$@"; }
(cd "$scratch" && buf lint own)

if [ "$out" = --breaking ]; then
  mkdir -p "$scratch/released/own"
  cp -r "$scratch/third" "$scratch/buf.yaml" "$scratch/released/"
  git archive "$2:api/proto" | tar -x -C "$scratch/released/own"
  buf build "$scratch/released/own" --output "$scratch/released.binpb"
  buf breaking "$scratch/own" --against "$scratch/released.binpb"
  exit
fi

buf generate "$scratch/own" --template tools/buf.gen.yaml --output "$scratch/out"

rm -rf "$out"
mkdir -p "$out"
cp -r "$scratch"/out/supercluster/api/gen/. "$out/"

# Replace the generator's default error schema with the errors that this API returns.
awk '
  /^        [A-Za-z]/ { skip = 0 }
  /^        (Status|GoogleProtobufAny):$/ { skip = 1 }
  /^        Status:$/ { while ((getline line < "tools/openapi-error.yaml") > 0) print line }
  !skip { sub("schemas/Status\047", "schemas/Error\047"); print }
' "$scratch/out/openapi.yaml" > "$out/openapi.yaml"
cp tools/openapi.go.txt "$out/openapi.go"

# The reference is generated last, because its generator imports the code in api/gen.
reference=$scratch/reference
buf build "$scratch/own" --as-file-descriptor-set --output "$scratch/descriptors.binpb"
go run ./registry/kindref -descriptors "$scratch/descriptors.binpb" -examples docs/reference/kinds/examples -out "$reference" \
  -definitions "$scratch/definitions"

# go:embed cannot read from docs, so the binary embeds a copy of the schema.
mkdir "$out/applyschema"
cp "$reference/apply.schema.json" "$out/applyschema/"
cp tools/applyschema.go.txt "$out/applyschema/applyschema.go"

if [ $# -eq 0 ]; then
  rm -f docs/reference/kinds/*.md
  cp -r "$reference/." docs/reference/
  rm -rf deploy/helm/resources
  cp -r "$scratch/definitions" deploy/helm/resources
else
  diff -r "$scratch/definitions" deploy/helm/resources
  diff -r --exclude=examples "$reference/kinds" docs/reference/kinds
  diff "$reference/apply.schema.json" docs/reference/apply.schema.json
fi
