# shellcheck shell=sh
# The operator's worst day. debian.sh reads this, and has the machines and functions.

echo "all disks are wiped, and one command brings back everything in the backup"
operator foxmq user add --cluster carol secret
operator foxmq user permit --cluster carol 'all waiting'
session() { operator foxmq sub -u carol -P secret -q 1 -c -i carol "$@" waiting; }
session -W 2 >/dev/null 2>&1 || true # it ends by its time limit
operator foxmq pub -q 1 -u carol -P secret -m queued waiting
quietly operator foxmq backup cluster.backup
refused '--yes' operator foxmq restore cluster.backup site

for i in 0 1 2 3 4; do on $i sh -ec 'systemctl stop foxmq; find /etc/foxmq -mindepth 1 -delete; rm -r /var/lib/foxmq'; done
operator foxmq restore cluster.backup site
healthy 0 1 2 3 4
[ "$(session -C 1 -W 30)" = queued ] || fail "the session's message is gone"
