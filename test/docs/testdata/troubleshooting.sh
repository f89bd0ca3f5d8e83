# shellcheck shell=bash
. /run/testdata/lib/node.sh

retain_old_messages() {
  foxmq pub old/1 on --retain -q 1
  foxmq pub 'old/with space' on --retain -q 1
}

none_is_retained() { test -z "$(foxmq retained list '#')"; }
