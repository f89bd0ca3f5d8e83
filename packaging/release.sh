#!/bin/sh
# Makes what users install, in DIST: an archive for each system, for Linux a .deb and an .rpm as
# well, and the SHA-256 sums of all. Arguments choose the systems, such as linux/amd64.
# `make release` sets GO, VERSION, LDFLAGS and DIST.
#
# Equal commits give equal files: all times are the commit's.
set -eu
cd "$(dirname "$0")/.."
STAGE=$(mktemp -d)
trap 'rm -rf "$STAGE"' EXIT
mkdir -p "$DIST" "$STAGE/completions" "$STAGE/man"
documents='LICENSE README.md clients docs examples foxmq.d.example packaging/monitoring'

# Files are named after the release. Package managers must also order the commits of one release,
# so their version has the count of commits before the hash: 1.2.3+456.0123456789ab.
release=${VERSION%%+*}
NUMBER=${VERSION#v}
if [ -e .git ]; then
  NUMBER=$(echo "$NUMBER" | sed "s/+/+$(git rev-list --count HEAD)./")
else
  # git writes the archives and needs a commit, so unpacked source gets a temporary repository.
  git() { command git --git-dir="$STAGE/git" --work-tree=. -c user.name=FoxMQ -c user.email= "$@"; }
  export GIT_COMMITTER_DATE="@${SOURCE_DATE_EPOCH:-$(date -r go.mod +%s)} +0000"
  export GIT_AUTHOR_DATE="$GIT_COMMITTER_DATE"
  git init -q
  git add -f $documents
  git update-ref HEAD "$(git commit-tree -m "$VERSION" "$(git write-tree)")"
fi
SOURCE_DATE_EPOCH=$(git log -1 --format=%ct)
export SOURCE_DATE_EPOCH STAGE NUMBER

# build FILE [VARIABLE=VALUE...]
build() {
  file=$1
  shift
  env CGO_ENABLED=0 "$@" $GO build -trimpath -ldflags "$LDFLAGS" -o "$file" ./cmd/foxmq
}

build "$STAGE/here"
"$STAGE/here" completion bash >"$STAGE/completions/foxmq.bash"
"$STAGE/here" completion zsh >"$STAGE/completions/_foxmq"
"$STAGE/here" completion fish >"$STAGE/completions/foxmq.fish"
"$STAGE/here" completion powershell >"$STAGE/completions/foxmq.ps1"
$GO test -vet=off ./cmd/foxmq -run '^TestManualPages$' -man "$STAGE/man" >/dev/null
pages=$(printf -- '--add-file=%s ' "$STAGE"/man/*)
completions=$(printf -- '--add-file=%s ' "$STAGE"/completions/*)
licenses=$STAGE/THIRD-PARTY-LICENSES.txt

for target in ${*:-linux/amd64 linux/arm64 darwin/amd64 darwin/arm64 windows/amd64 windows/arm64}; do
  os=${target%/*} arch=${target#*/}
  name=foxmq-$release-$os-$arch
  exe=foxmq archive=$name.tar.gz
  if [ "$os" = windows ]; then exe=foxmq.exe archive=$name.zip; fi

  $GO run -C packaging ./licenses ../cmd/foxmq "$target" >"$licenses"
  build "$STAGE/$exe" GOOS="$os" GOARCH="$arch"
  git -c tar.umask=0022 archive -o "$DIST/$archive" \
    --prefix="$name/man/" $pages \
    --prefix="$name/completions/" $completions \
    --prefix="$name/" --add-file="$STAGE/$exe" --add-file="$licenses" HEAD $documents
  echo "$DIST/$archive"

  [ "$os" = linux ] || continue
  for kind in deb rpm; do
    ARCH=$arch $GO run -C packaging github.com/goreleaser/nfpm/v2/cmd/nfpm \
      package -f nfpm.yaml -p $kind -t "$DIST/$name.$kind"
  done
done

cd "$DIST"
sha256sum foxmq-"$release"-*.* >"foxmq-$release-SHA256SUMS"
