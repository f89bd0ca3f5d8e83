# shellcheck shell=bash
. /run/testdata/lib/node.sh
