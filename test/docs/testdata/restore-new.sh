# shellcheck shell=bash source=/dev/null
. /run/testdata/lib/restore.sh
service_machines a b
mkdir -p site/common
rules a >site/common/trust.toml
found a
save first
clear_services a

echo 'a restore starts nothing without all members, or without the rules of the backup'
foxmq setup new b nowhere --authority site | grep 'foxmq restore BACKUP new'
refused 'needs all members' foxmq restore first new
foxmq setup new --rename nowhere=a
refused trust.toml foxmq restore first new
test -z "$(ssh b find /etc/foxmq /var/lib/foxmq -mindepth 1)"

echo 'a new site gets the data'
rules b >new/common/trust.toml
restores 'new cluster' first new
has first a b
