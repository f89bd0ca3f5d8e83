# shellcheck shell=bash source=/dev/null
. /run/testdata/lib/restore.sh
service_machines a b f g
found a b
save uninvited
foxmq setup site --follower f
foxmq deploy site
save first
keep later

echo 'a restore asks first, and changes nothing for a damaged file'
refused --yes foxmq restore first site
head -c -1 first >cut
refused damaged foxmq restore cut site --yes
has later a f

echo 'the cluster returns to a backup'
restores 'own cluster' - site --yes <first
has first a b f

echo 'a member is on another machine, and a follower that the backup lacks is invited again'
clear_services b
foxmq setup site --rename b=g
restores 'f: joins anew' uninvited site --yes
grep 'own cluster' said
has uninvited g f

echo 'a follower whose invitation was revoked stays out'
foxmq invite revoke "$(foxmq invite list | awk 'NR == 2 { print $1 }')"
eventually ssh a test -s /var/lib/foxmq/revoked.txt
restores 'f is left out' uninvited site --yes
