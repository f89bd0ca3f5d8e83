# shellcheck shell=bash
. /run/testdata/lib/named.sh
named_machines a b c d
