#!/bin/sh
# Fails if a program that was written against the packages of the last release would no longer compile.
set -eu
go=${GO:-go} module=github.com/foxmq/foxmq
last=$(grep '^[0-9]' test/kit/cluster/releases.txt | tail -n 1)
release=${last% *} commit=${last#* }
: "${commit:?the list of releases is missing or empty}"

if ! git cat-file -e "$commit^{commit}" 2>/dev/null; then
  echo "left out: apidiff against $release, which this clone lacks; \`git fetch --unshallow\` brings it"
  exit 0
fi
old=$(mktemp -d)
trap 'rm -rf "$old"' EXIT
git archive "$commit" | tar -x -C "$old"
"$go" build -modfile=tools/go.mod -o "$old/apidiff" golang.org/x/exp/cmd/apidiff

for package in "$module" "$module/foxmqtest"; do
  (cd "$old" && ./apidiff -w api "$package")
  breaks=$("$old/apidiff" -incompatible "$old/api" "$package") # its exit code does not tell
  if [ -n "$breaks" ]; then
    printf '%s breaks programs of release %s:\n%s\n' "$package" "$release" "$breaks" >&2
    exit 1
  fi
done
