#!/bin/sh
# Makes what users install, in DIST: an archive for each system, for Linux a .deb and an .rpm as well, and the SHA-256 sums of all.
# Arguments choose the systems, such as linux/amd64. `make release` sets GO, VERSION, LDFLAGS and DIST.
#
# Equal commits give equal files: all times are the commit's.
set -eu
cd "$(dirname "$0")/.."
SOURCE_DATE_EPOCH=$(git log -1 --format=%ct)
STAGE=$(mktemp -d)
export SOURCE_DATE_EPOCH STAGE
trap 'rm -rf "$STAGE"' EXIT
mkdir -p "$DIST" "$STAGE/completions" "$STAGE/man"

# Package managers compare versions, so a commit without a tag gets a number that grows.
case $VERSION in
v[0-9]*) NUMBER=$(echo "$VERSION" | sed 's/^v//; s/-\([0-9]*-g\)/+\1/') ;;
*) NUMBER=0.0.0+$(git rev-list --count HEAD).$VERSION ;;
esac

build() { CGO_ENABLED=0 $GO build -trimpath -ldflags "$LDFLAGS" -o "$1" ./cmd/foxmq; }

build "$STAGE/here"
"$STAGE/here" completion bash >"$STAGE/completions/foxmq.bash"
"$STAGE/here" completion zsh >"$STAGE/completions/_foxmq"
"$STAGE/here" completion fish >"$STAGE/completions/foxmq.fish"
"$STAGE/here" completion powershell >"$STAGE/completions/foxmq.ps1"
$GO test ./cmd/foxmq -run '^TestManualPages$' -man "$STAGE/man" >/dev/null
pages=$(printf -- '--add-file=%s ' "$STAGE"/man/*)
completions=$(printf -- '--add-file=%s ' "$STAGE"/completions/*)

for target in ${*:-linux/amd64 linux/arm64 darwin/amd64 darwin/arm64 windows/amd64 windows/arm64}; do
  export GOOS="${target%/*}" GOARCH="${target#*/}"
  name=foxmq-$VERSION-$GOOS-$GOARCH
  exe=foxmq archive=$name.tar.gz
  if [ "$GOOS" = windows ]; then exe=foxmq.exe archive=$name.zip; fi
  build "$STAGE/$exe"
  git -c tar.umask=0022 archive -o "$DIST/$archive" --prefix="$name/" --add-file="$STAGE/$exe" --prefix="$name/man/" $pages \
    --prefix="$name/completions/" $completions --prefix="$name/" HEAD LICENSE README.md docs foxmq.d.example packaging/monitoring
  echo "$DIST/$archive"
  [ "$GOOS" = linux ] || continue
  for kind in deb rpm; do
    (cd packaging && ARCH=$GOARCH NUMBER=$NUMBER GOOS='' GOARCH='' $GO tool nfpm package -f nfpm.yaml -p $kind -t "$DIST/$name.$kind")
  done
done
cd "$DIST"
sha256sum foxmq-"$VERSION"-*.* >"foxmq-$VERSION-SHA256SUMS"
