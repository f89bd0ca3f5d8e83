#!/bin/sh
# Six empty Debian machines, which are containers with systemd and sshd: four members, a follower, and the operator's computer.
# The .deb is installed there as its user would do it, deployed to (deploy.sh), upgraded, removed and purged.
# Then they begin again with release 0.6.0, which foxmq upgrade replaces (upgrade.sh), and lose their disks (restore.sh).
# Needs docker, mmdebstrap, a mirror of Debian, and the repository's history.
set -eu
cd "$(dirname "$0")/../.."
for tool in docker mmdebstrap; do
  command -v $tool >/dev/null || { echo "skipped: $tool is not installed"; exit 0; }
done
work=$(mktemp -d)
name=foxmqtest$$
net=172.28.20
cleanup() {
  docker rm -f $name-0 $name-1 $name-2 $name-3 $name-4 $name-5 >/dev/null 2>&1 || true
  docker network rm $name >/dev/null 2>&1 || true
  docker rmi $name >/dev/null 2>&1 || true
  rm -rf "$work"
}
trap cleanup EXIT
trap 'exit 1' INT TERM

fail() { echo "FAIL: $*"; exit 1; }
on() { node=$1; shift; docker exec $name-"$node" "$@"; }
# shellcheck disable=SC2016 # the inner shell expands it
operator() { on 5 sh -c '. site/env && exec "$@"' sh "$@"; }
quietly() { "$@" >"$work/log" 2>&1 || { cat "$work/log"; fail "$*"; }; }
eventually() {
  tries=0
  until "$@" >/dev/null 2>&1; do
    tries=$((tries + 1))
    [ $tries -lt 300 ] || { quietly "$@"; return; }
    sleep 0.2
  done
}
healthy() {
  for i in "$@"; do
    (eventually on "$i" foxmq health) || { on "$i" journalctl --no-pager -n 40 -u foxmq; fail "node $i is not ready"; }
  done
}

TMPDIR=/dev/shm mmdebstrap --quiet --variant=apt --include=systemd-sysv,rsync,openssh-server,openssl,sudo bookworm "$work/debian.tar" &
debian=$!
arch=$(dpkg --print-architecture)
for version in v1.0.0 v1.0.1; do make release -s VERSION=$version TARGETS=linux/"$arch" DIST="$work"; done
mkdir "$work/0.6.0"
git archive "$(sed -n 's/^0.6.0 //p' test/kit/cluster/releases.txt)" | tar -xC "$work/0.6.0"
make release -s -C "$work/0.6.0" VERSION=0.6.0 TARGETS=linux/"$arch" DIST="$work"
wait $debian
docker import -c 'CMD ["/sbin/init"]' "$work/debian.tar" $name >/dev/null
docker network create --subnet $net.0/24 $name >/dev/null
for i in 0 1 2 3 4 5; do
  docker run -d --name $name-$i --network $name --ip $net.$((i + 2)) -v "$work:/work" -w /work --tmpfs /run --tmpfs /tmp \
    --cap-add SYS_ADMIN --security-opt apparmor=unconfined --cgroupns host -v /sys/fs/cgroup:/sys/fs/cgroup $name >/dev/null
done

echo "a fresh install starts nothing, and prints the next command"
on 1 useradd --system foxmq # the service must also work with a user that was made by hand
for i in 0 1 2 3 4 5; do quietly on $i apt install -y ./foxmq-v1.0.0-linux-"$arch".deb; done
grep -q 'systemctl enable --now foxmq' "$work/log" || { cat "$work/log"; fail "no next command"; }
! on 0 systemctl is-active foxmq >/dev/null || fail "the node runs"
for i in 0 1; do on $i runuser -u foxmq -- test -w /var/lib/foxmq || fail "a restore could not write the data"; done
verdict=$(on 0 systemd-analyze verify foxmq.service 2>&1) && [ -z "$verdict" ] || fail "systemd-analyze verify: $verdict"

# shellcheck source=test/install/deploy.sh
. test/install/deploy.sh

echo "the journal has the log, and a reload leaves the node running"
on 0 journalctl -u foxmq >"$work/log"
grep -q 'foxmq\[' "$work/log" || { cat "$work/log"; fail "the journal has no line of the node"; }
pid=$(on 0 systemctl show -p MainPID foxmq)
on 0 systemctl reload foxmq
healthy 0
[ "$(on 0 systemctl show -p MainPID foxmq)" = "$pid" ] || fail "the reload has ended the node"
on 0 systemctl restart foxmq
healthy 0

echo "an upgrade restarts them, and keeps their state"
for i in 0 1 2 3; do
  quietly on $i apt install -y ./foxmq-v1.0.1-linux-"$arch".deb
  healthy $i
  on $i foxmq status | grep -q v1.0.1 || fail "node $i runs the old version"
done
for i in 0 1 2 3; do on $i systemctl stop foxmq; done # so that the state comes from the disks
for i in 0 1 2 3; do on $i systemctl start foxmq; done
healthy 0 1 2 3
[ "$(operator foxmq sub -h $net.5 state -C 1 -W 30 -u alice -P secret)" = kept ] || fail "the retained message is gone"

echo "removal keeps configuration, keys and state; purge does not"
quietly on 3 apt remove -y foxmq
! on 3 systemctl is-active foxmq >/dev/null || fail "the removed node runs"
on 3 ls /etc/foxmq/key_3.pem /etc/foxmq/tls.pem /var/lib/foxmq/identity.toml >/dev/null
quietly on 3 apt install -y ./foxmq-v1.0.1-linux-"$arch".deb
on 3 systemctl enable --now foxmq
healthy 3
quietly on 3 apt purge -y foxmq
for dir in /etc/foxmq /var/lib/foxmq; do ! on 3 test -e $dir || fail "purge leaves $dir"; done

# shellcheck source=test/install/upgrade.sh
. test/install/upgrade.sh
# shellcheck source=test/install/restore.sh
. test/install/restore.sh
has_all_acknowledged
echo "done"
