# shellcheck shell=bash source=/dev/null
. /run/testdata/lib/site.sh
service_machines a b c f g

keep() { foxmq pub -u alice -P secret -q 1 -r state "$1"; }
# has TEXT HOST...: the hosts serve that retained message.
has() {
  local h
  for h in "${@:2}"; do test "$(foxmq sub -h "$h" -u alice -P secret -C 1 -W 20 state)" = "$1"; done
}
restores() { foxmq restore "${@:2}" 2>&1 | tee said && grep -q "$1" said; }

mkdir -p site/common
echo 'administrators = ["a"]' >site/common/trust.toml
foxmq setup site a b
foxmq deploy site
. site/env
foxmq user add --cluster alice secret
foxmq user permit --cluster alice 'all state'
keep uninvited
foxmq backup uninvited.backup
foxmq setup site --follower f
foxmq deploy site
keep first
foxmq backup first.backup
keep later

echo 'a restore asks first, and changes nothing for a damaged file'
refused --yes foxmq restore first.backup site
head -c -1 first.backup >cut.backup
refused cut.backup foxmq restore cut.backup site --yes
has later a f

echo 'the cluster returns to a backup'
restores 'own cluster' - site --yes <first.backup
has first a b f

echo 'a follower that the backup lacks is invited again'
restores 'f: joins anew' uninvited.backup site --yes
has uninvited f

echo 'after a change of members, empty hosts need no question'
change_members --member c
foxmq deploy site
eventually has_list 2 3
keep second
foxmq backup second.backup
clear_services a b c f
restores 'own cluster' second.backup site
has_list 2 3
has second c f

echo 'a backup of earlier members begins a new cluster; if it fails on one host, deploy starts nothing'
ssh c 'touch /var/lib/foxmq/replaced'
refused 'run this command again' foxmq restore first.backup site --yes
refused 'restore has not finished' foxmq deploy site
ssh c 'rm /var/lib/foxmq/replaced'
restores 'new cluster' first.backup site --yes
has first a c f
foxmq user add --cluster bob secret
foxmq deploy site | grep 'c: up to date'
refused --new-cluster foxmq restore second.backup site --yes

echo 'a follower whose invitation was revoked stays out'
foxmq backup third.backup
foxmq invite revoke "$(foxmq invite list | awk 'NR == 2 { print $1 }')"
eventually ssh a 'test -s /var/lib/foxmq/revoked.txt'
restores 'f is left out' third.backup site --yes --new-cluster
has first b

echo 'a new site on another host needs the rules, and gets the data'
clear_services a b c f
foxmq setup new g --authority site | grep 'foxmq restore BACKUP new'
refused trust.toml foxmq restore second.backup new
echo 'administrators = ["g"]' >new/common/trust.toml
restores 'new cluster' second.backup new
has second g
