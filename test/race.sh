#!/bin/sh
# Runs the short tests of every concurrent package under the race detector. Arguments go to go test.
set -eu
cd "$(dirname "$0")/.."

# packages_with prints the packages whose source or tests match a pattern. Of test/, it looks at the
# suites that run connectors and whole servers in their own process.
packages_with() {
  grep -rlE --include='*.go' "$1" ./*.go ./cmd ./foxmqtest ./internal ./test/connectors ./test/embed |
    sed 's|/[^/]*$||' | sort -u
}

# race tests the packages on its standard input.
race() {
  CGO_ENABLED=1 xargs "${GO:-go}" test -race -short -vet=off -p 3 -timeout 45m "$@"
}

# A package is concurrent if it has a lock, an atomic, a channel or a goroutine.
concurrent=$(packages_with '"sync(/atomic)?"|x/sync/|[^a-z]chan[ <]|^[[:space:]]*go [[:alnum:].]+\(')
virtual=$(packages_with '"testing/synctest"')

# On several processors, two timers in virtual time can fire at once, which crashes the detector
# (https://github.com/golang/go/issues/78156). It also finds races on one processor, since it looks
# for missing synchronization and not for accesses at the same moment.
status=0
echo "$virtual" | race -cpu 1 "$@" || status=1
echo "$concurrent" | grep -vxF "$virtual" | race "$@" || status=1
exit $status
