# shellcheck shell=bash
# Sets up the shell in which a page runs. It is sourced in new namespaces, at the top of the repository.
# Arguments: the directory shared with the test, and the foxmq program.
set -eE -o pipefail

# A failing command ends the shell; say which one it was.
trap 'case $- in *e*) echo "failed: $BASH_COMMAND" >&2 ;; esac' ERR

# Everything that the page needs from outside is brought below /run, since the mounts that follow may hide it.
mount -t tmpfs tmpfs /run
mkdir /run/page /run/bin /run/start /run/machines /run/etc /run/etc.work
mount --bind "$1" /run/page
touch /run/bin/foxmq
mount --bind -o ro "$2" /run/bin/foxmq
cp -r test/docs/testdata /run/testdata
cp -r examples packaging foxmq.d.example docker-compose.yml /run/start
for program in sudo make ssh scp apt apt-get dnf dpkg rpm systemctl journalctl docker kubectl git go; do
  ln -s /run/testdata/lib/standin.sh /run/bin/$program
done

printf '127.0.0.1 localhost\n::1 localhost\n' >/run/etc/hosts
mount -t overlay overlay -o lowerdir=/etc,upperdir=/run/etc,workdir=/run/etc.work /etc
for dir in /home /mnt /opt /root /srv /tmp /usr/local /var; do mount -t tmpfs tmpfs $dir; done
mkdir -p /home/user/bin /usr/local/bin /var/backups /var/lib /var/log /var/tmp
ip link set lo up

export HOME=/home/user USER=root PATH=/run/bin:/usr/local/bin:$PATH
cd $HOME
cp -r /run/start/. .
ln -s /run/bin/foxmq bin/foxmq

# eventually COMMAND...: repeats the command until it succeeds, for up to 30 seconds.
eventually() {
  local end=$((SECONDS + 30))
  until "$@" >/dev/null 2>&1; do
    if [ $SECONDS -ge $end ]; then
      "$@"
      return
    fi
    sleep 0.1
  done
}

# ready [ADMIN_ADDR...]: waits until the nodes are ready for clients.
ready() {
  local addr
  for addr in "${@:-127.0.0.1:9883}"; do eventually foxmq health --admin-addr "$addr"; done
}

# is_connected CLIENT_ID: succeeds if the client is connected to the cluster.
is_connected() {
  curl -fsS -H "Authorization: Bearer $(foxmq token show)" '127.0.0.1:9883/v1/clients?conn_state=connected' | grep -F "\"$1\""
}

# dev [FLAG...]: starts the cluster of `foxmq dev`, and waits until it is ready.
dev() {
  foxmq dev "$@" &
  disown # so that the page's first job is %1
  ready 127.0.0.1:{9883..9886}
}

# machines ADDRESS...: makes machines in 192.0.2.0/24 for ssh and scp. Each has its own network, home and FoxMQ directories.
machines() {
  local addr pid
  if ! ip link show lan >/dev/null 2>&1; then
    ip link add name lan type bridge
    ip address add 192.0.2.254/24 dev lan
    ip link set lan up
  fi
  mkdir -p /etc/foxmq /var/lib/foxmq
  for addr in "$@"; do
    setsid --fork unshare --net --mount bash -ec "
      for dir in $HOME /etc/foxmq /var/lib/foxmq /var/backups /usr/local/bin; do mount -t tmpfs -o mode=755 tmpfs \$dir; done
      echo \$\$ >/run/machines/$addr
      exec sleep infinity"
    eventually test -s "/run/machines/$addr"
    pid=$(cat "/run/machines/$addr")
    ip link add name "to$pid" type veth peer name eth0 netns "$pid"
    ip link set "to$pid" master lan up
    ssh "$addr" "ip link set lo up && ip address add $addr/24 dev eth0 && ip link set eth0 up"
  done
}

set +e
set -m # job control, as in a terminal
