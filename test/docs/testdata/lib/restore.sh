# shellcheck shell=bash source=/dev/null
# For tests that restore a site.
. /run/testdata/lib/site.sh

rules() { printf '%s\n' "administrators = ['$1']" '[[scope]]' "users = ['*']" "nodes = ['*']"; }

# found HOST...: deploys a site with these members, and adds a user.
found() {
  foxmq setup site "$@"
  foxmq deploy site
  . site/env
  foxmq user add --cluster alice secret
  foxmq user permit --cluster alice 'all state'
}

keep() { foxmq pub -u alice -P secret -q 1 -r state "$1"; }

# save NAME: takes the backup NAME, in which that is also the retained message.
save() {
  keep "$1"
  foxmq backup "$1"
}

# has TEXT HOST...: the hosts serve that retained message.
has() {
  local h
  for h in "${@:2}"; do test "$(foxmq sub -h "$h" -u alice -P secret -C 1 -W 20 state)" = "$1"; done
}

# restores TEXT ARGUMENT...: foxmq restore must succeed, and say the text.
restores() {
  foxmq restore "${@:2}" 2>&1 | tee said
  grep -q "$1" said
}
