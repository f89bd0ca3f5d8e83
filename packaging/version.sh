#!/bin/sh
# Prints the version of this source tree: the release's number and, in a clone, the commit, as in
# 1.2.3+0123456789ab. Uncommitted changes add ".dirty". Package buildinfo uses the same form.
set -eu
cd "$(dirname "$0")/.."

source=internal/util/buildinfo/release.go
version=$(sed -n 's/^const Release = "\(.*\)".*/\1/p' $source)
if [ -z "$version" ]; then
  echo "$source lacks the constant Release" >&2
  exit 1
fi

# Without .git here, git would describe a repository that the source was unpacked in.
if [ -e .git ] && commit=$(git describe --always --exclude='*' --abbrev=12 --dirty=.dirty 2>/dev/null); then
  version=$version+$commit
fi
echo "$version"
