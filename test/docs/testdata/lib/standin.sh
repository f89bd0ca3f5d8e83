#!/bin/bash
# Stands in for the programs that cannot do their real work in a page's sandbox. It is called by their names.
set -eu

# holder [USER@]HOST: prints the process that holds the namespaces of a machine.
holder() {
  local addr=${1#*@}
  [ -f "/run/machines/$addr" ] || addr=$(getent hosts "$addr" | cut -d' ' -f1)
  cat "/run/machines/$addr"
}

# locate [HOST:]PATH: prints a local path for an argument of scp.
locate() {
  case $1 in
    *:/*) echo "/proc/$(holder "${1%%:*}")/root${1#*:}" ;;
    *:*) echo "/proc/$(holder "${1%%:*}")/root$HOME/${1#*:}" ;;
    *) echo "$1" ;;
  esac
}

program=$(basename "$0")
case "$program ${1:-}" in
  'make ' | 'make build') ;; # bin/foxmq is built already
  'make dev') exec bin/foxmq dev ;;
  'sudo -u') exec env "${@:3}" ;;
  sudo*) exec env "$@" ;;
  'ssh -T' | 'ssh --') exec ssh "${@:2}" ;;
  'ssh -l' | 'ssh -o') exec ssh "${@:3}" ;;
  ssh*)
    [ -z "${SSH_PASSES_NO_VARIABLES:-}" ] || unset "${!FOXMQ_@}"
    exec nsenter --target "$(holder "$1")" --net --mount bash -c "cd; ${*:2}"
    ;;
  scp*)
    paths=()
    for arg in "$@"; do paths+=("$(locate "$arg")"); done
    exec cp --dereference "${paths[@]}"
    ;;
  *)
    echo "$program $* cannot run here: put it at the start of a line, and into a script that a test runs" >&2
    exit 127
    ;;
esac
