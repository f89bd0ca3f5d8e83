# shellcheck shell=sh
# A site of release 0.6.0 is upgraded. debian.sh reads this after deploy.sh, and has the machines and functions.
# It leaves the site running, with the numbers of its retained messages in $work/acknowledged.

runs() { on "$1" foxmq status | grep -qF "$2" || fail "node $1 does not run $2"; }
has_all_acknowledged() {
  for i in 3 6; do
    operator foxmq sub -h "$net.$i" -u alice -P secret -W 10 'counted/#' >"$work/received" 2>/dev/null || true # it ends by its time limit
    ! grep -vxFf "$work/received" "$work/acknowledged" || fail "$net.$i lacks these messages"
  done
}

echo "release 0.6.0 makes a site with a follower"
for i in 0 1 2 4; do quietly on $i apt purge -y foxmq; done
for i in 0 1 2 3 4; do quietly on $i apt install -y ./foxmq-0.6.0-linux-"$arch".deb; done
on 0 cp /usr/bin/foxmq foxmq-0.6.0
on 5 rm -r site enough
on 5 sed -i.today /RemoteCommand/d /root/.ssh/config # 0.6.0 fails with it
quietly on 5 ./foxmq-0.6.0 setup site "$net.2" "$net.3" "$net.4" "$net.5"
quietly operator ./foxmq-0.6.0 deploy site
operator ./foxmq-0.6.0 user add --cluster alice secret
operator ./foxmq-0.6.0 user permit --cluster alice 'all state' 'all counted/#'
quietly operator ./foxmq-0.6.0 setup site --follower "$net.6"
quietly operator ./foxmq-0.6.0 deploy site
on 5 mv /root/.ssh/config.today /root/.ssh/config

: >"$work/acknowledged"
# shellcheck disable=SC2016 # the inner shell expands it
operator sh -c 'n=0; until [ -e enough ]; do
  n=$((n + 1)); foxmq pub -q 1 -r -u alice -P secret -m $n counted/$n 2>/dev/null && echo $n >>acknowledged; sleep 0.3
done' &
publisher=$!
serves

echo "an upgrade needs root, and a file that fits"
before=$(pids)
cp "$work/foxmq-v1.0.1-linux-$arch.deb" "$work/foxmq.deb"
refused "$net.5: an upgrade needs root" operator foxmq upgrade site foxmq.deb
on 3 sh -c 'echo "ops ALL=(root) NOPASSWD: ALL" >/etc/sudoers.d/foxmq'
refused 'out of the .rpm' operator foxmq upgrade site "foxmq-v1.0.1-linux-$arch.rpm" "$net.2"
refused 'older than 0.7.0' operator foxmq upgrade site "foxmq-0.6.0-linux-$arch.deb" "$net.2"
quietly operator foxmq upgrade site foxmq.deb --dry-run
[ "$(pids)" = "$before" ] || fail "a node was restarted"

echo "a broken package leaves the cluster serving, with the old program"
on 5 dpkg-deb --raw-extract foxmq.deb broken
for i in 0 1 2 3 4; do on $i install broken/usr/bin/foxmq /opt/foxmq; done
# shellcheck disable=SC2016 # the script expands it
printf '#!/bin/sh\n[ "$1" != run ] || exit 1\nexec /opt/foxmq "$@"\n' >"$work/script"
on 5 install script broken/usr/bin/foxmq
quietly on 5 dpkg-deb --build broken broken.deb
refused "$net.6: ready with its old program" operator foxmq upgrade site broken.deb
cat "$work/log"
refused "$net.2: ready with its old program" operator foxmq upgrade site broken.deb "$net.2" "$net.3"
healthy 0 1 2 3 4
for i in 0 1 2 3 4; do runs $i 0.6.0; done
serves

echo "an upgrade that is killed during an installation is run again"
: >"$work/killed"
# shellcheck disable=SC2016 # the inner shell expands it
operator sh -c 'foxmq upgrade site foxmq.deb >killed 2>&1 & echo $! >pid; wait' &
for host in "$net.6" "$net.2" "$net.3"; do eventually grep -q "$host: installing" "$work/killed"; done
operator sh -c "kill -9 $(cat "$work/pid")"
quietly operator foxmq upgrade site foxmq.deb
cat "$work/killed" "$work/log"
said "$net.2: up to date"
said 'machine level 10, rises to'
for i in 0 1 2 3 4; do
  runs $i v1.0.1
  on $i dpkg-query --show --showformat '${Version} ${db:Status-Status}' foxmq | grep -q '^1.0.1 installed$' ||
    fail "dpkg on node $i lacks the package"
  eventually on $i sh -c '! find /usr/bin /usr/lib/systemd/system /var/lib -maxdepth 1 | grep -e /.foxmq -e foxmq-upgrade'
done
for file in "$work"/site/backups/*; do quietly operator foxmq restore --check "site/backups/${file##*/}"; done
serves

echo "nothing that was acknowledged is lost"
touch "$work/enough"
wait $publisher
has_all_acknowledged
echo "$(acknowledged) messages"
