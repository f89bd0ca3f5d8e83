#!/bin/sh
# Makes the image $1 for the Dockerfile's first stage from the local Go, so that the test needs no
# registry. The image has the modules that the build needs and their compiled packages, with the
# local GOFLAGS, so the build has little more to do than to link. Needs Linux.
set -eu
cd "$(dirname "$0")/../.."
export CGO_ENABLED=0
GOFLAGS="$(go env GOFLAGS) -trimpath"
export GOFLAGS
root=$(go env GOROOT)
cache=$(go env GOCACHE)
modules=$(go env GOMODCACHE)

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir "$work/tmp"

# list describes each package of the build.
list() {
  go list -deps "$@" ./cmd/foxmq
  go list -C packaging -deps "$@" ./image ./licenses ./roots
}

toolchain() {
  for name in bin/go go.env VERSION LICENSE PATENTS lib src pkg/include; do
    if [ -e "$root/$name" ]; then echo "$root/$name"; fi
  done
  for tool in asm compile link; do echo "$(go env GOTOOLDIR)/$tool"; done
}

sources() {
  list -f '{{with .Module}}{{if not .Main}}{{.Dir}}{{end}}{{end}}'

  # Go also looks for the package of the roots in this module, whose path begins alike.
  go list -C packaging -m -f '{{.Dir}}' golang.org/x/crypto

  # Only files: a directory can be named after a host that ends in .info.
  find "$modules/cache/download" -type f \( -name '*.mod' -o -name '*.info' -o -name '*.ziphash' \)
}

# Go's cache has each result in a file HASH-d, and finds it by a file *-a that contains the hash.
compiled() {
  list -export -f '{{.Export}}' >"$work/results"
  sed 's|.*/||; s|-d$||' "$work/results" >"$work/hashes"
  cat "$work/results"
  grep -rlF -f "$work/hashes" --include='*-a' "$cache"
}

{ toolchain; sources; compiled; } >"$work/paths"
sort -u "$work/paths" | sed 's|^/||' >"$work/files"
tar -chf "$work/image.tar" --exclude=testdata --exclude='*_test.go' --exclude="${root#/}/src/cmd" \
  -C "$work" tmp -C / -T "$work/files"
docker import -c "ENV PATH=\"$root/bin\" GOCACHE=\"$cache\" GOMODCACHE=\"$modules\" GOFLAGS=\"$GOFLAGS\"" \
  -c 'ENV CGO_ENABLED=0' "$work/image.tar" "$1"
