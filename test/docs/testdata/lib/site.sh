# shellcheck shell=bash
# For tests of foxmq setup. The page's own shell is the operator's computer.
. /run/testdata/lib/named.sh
export SSH_PASSES_NO_VARIABLES=1

# service_machines NAME...: makes machines on which foxmq deploy finds the package's service.
service_machines() {
  local file h
  named_machines "$@"

  # The sandbox has only one user, so the service's user is another name for it.
  printf '%s:x:0:0::/:/bin/sh\n' root foxmq >/run/passwd
  printf '%s:x:0:\n' root foxmq >/run/group
  for file in passwd group; do
    mount --bind "/run/$file" "/etc/$file"
    for h in "$@"; do ssh "$h" mount --bind "/run/$file" "/etc/$file"; done
  done

  ln -sf /run/testdata/lib/systemctl.sh /run/bin/systemctl
}

# clear_services HOST...: stops the hosts' services, and deletes their configuration and data.
clear_services() {
  local h stopping=()
  for h in "$@"; do
    ssh "$h" 'systemctl stop foxmq && find /etc/foxmq /var/lib/foxmq -mindepth 1 -delete' &
    stopping+=($!)
  done
  for h in "${stopping[@]}"; do wait "$h"; done
}

# deploy HOST...: copies the hosts' directories from the site.
deploy() {
  local h
  for h in "$@"; do rsync -a "site/hosts/$h/" "$h:foxmq.d"; done
}

start() {
  local h
  for h in "$@"; do ssh "$h" exec foxmq run & done
}

# stop HOST: ends the node that listens on a host.
stop() {
  local pid
  pid=$(ssh "$1" ss -Hltnp sport = 9883 | grep -oP 'pid=\K\d+')
  kill "$pid"
  eventually test ! -e "/proc/$pid/fd/1"
}

# refused TEXT COMMAND...: the command must fail, and say the text.
refused() {
  local said
  if said=$("${@:2}" 2>&1); then return 1; fi
  echo "$said"
  grep -qie "$1" <<<"$said"
}

# change_members FLAG...: runs setup, and then the command that it prints.
change_members() {
  foxmq setup site "$@" | tee printed
  # shellcheck source=/dev/null
  . site/env
  eval "$(grep -m1 '^  foxmq members' printed)"
}

has_list() { foxmq members | grep "^list $1: n = $2 members"; }
