# shellcheck shell=bash

# named_machines NAME...: makes a machine for each host name.
named_machines() {
  local name number=0
  for name in "$@"; do
    number=$((number + 1))
    echo "192.0.2.$number $name" >>/etc/hosts
    machines "192.0.2.$number"
  done
}
