# shellcheck shell=bash source=/dev/null
. /run/testdata/lib/restore.sh
service_machines a b c f
mkdir -p site/common
rules a >site/common/trust.toml
found a b
foxmq setup site --follower f
save first
change_members --member c
foxmq deploy site
eventually has_list 2 3
save second

echo 'after a change of members, empty hosts need no question'
clear_services a b c f
restores 'own cluster' second site
has_list 2 3
has second c f

echo 'a backup of earlier members begins a new cluster; if that fails on one host, deploy starts nothing'
ssh c touch /var/lib/foxmq/replaced
refused 'run this command again' foxmq restore first site --yes
refused 'restore has not finished' foxmq deploy site
ssh c rm /var/lib/foxmq/replaced
restores 'new cluster' first site --yes
has first a c f
foxmq user add --cluster bob secret
foxmq deploy site | grep 'c: up to date'
refused --new-cluster foxmq restore second site --yes
