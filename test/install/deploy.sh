# shellcheck shell=sh
# The operator's first and second day with foxmq deploy. debian.sh reads this, and has the machines and functions.

# edit FILE LINE: puts a line at the top of a common file.
edit() { operator sed -i "1i $2" "site/common/$1"; }
revert() { operator sed -i 1d "site/common/$1"; }
pids() { for node in 0 1 2 3 4; do on $node systemctl show -p MainPID --value foxmq; done; }
said() { grep -qe "$1" "$work/log" || { cat "$work/log"; fail "the output lacks: $1"; }; }
refused() {
  text=$1
  shift
  ! "$@" >"$work/log" 2>&1 || { cat "$work/log"; fail "it succeeded: $*"; }
  said "$text"
}
acknowledged() { wc -l <"$work/acknowledged"; }
has_more() { [ "$(acknowledged)" -gt "$1" ]; }
serves() { eventually has_more $(($(acknowledged) + 1)); }
publish() { operator foxmq pub -q 1 -u alice -P secret -m kept "$@"; }

echo "the operator reaches four hosts as root, and one through sudo with a login that prints"
on 5 ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519
on 5 cp /root/.ssh/id_ed25519.pub key.pub
for i in 0 1 2 4; do on $i install -D -m 600 key.pub /root/.ssh/authorized_keys; done
on 3 sh -ec 'useradd -m -s /bin/bash ops; install -D -o ops key.pub ~ops/.ssh/authorized_keys; echo "printf Welcome" >~ops/.bashrc'
on 5 sh -c "printf 'Host $net.5\n  User ops\n  RequestTTY force\n  RemoteCommand bash -l\nHost *\n  BatchMode yes\n' >/root/.ssh/config"
for i in 0 1 2 3 4; do eventually on $i systemctl is-active ssh; done

on 5 foxmq setup site "$net.2" "$net.3" "$net.4" "$net.5" >"$work/log"
said 'foxmq deploy site'
refused 'Host key verification failed' operator foxmq deploy site
for i in 0 1 2 3 4; do echo "$net.$((i + 2)) $(on $i cat /etc/ssh/ssh_host_ed25519_key.pub)"; done >"$work/known_hosts"
on 5 cp known_hosts /root/.ssh/
refused 'without a password' operator foxmq deploy site --dry-run
on 3 sh -c 'echo "ops ALL=(root) NOPASSWD: /usr/bin/foxmq deploy-host" >/etc/sudoers.d/foxmq'
[ -z "$(on 0 ls -A /etc/foxmq)" ] || fail "a dry run has left files"

echo "the first start is setup and deploy"
operator foxmq deploy site
on 5 test -f "site/delivered/$net.2/key_0.pem" || fail "the key was not set aside"
[ -z "$(on 3 find /etc/foxmq ! -user foxmq)" ] || fail "the service's user lacks files"
quietly on 3 systemctl is-enabled foxmq
operator foxmq user add --cluster alice secret
operator foxmq user permit --cluster alice 'all state' 'all counted/#'
publish -r state
quietly operator foxmq setup site --follower "$net.6"
operator foxmq deploy site

: >"$work/acknowledged"
# shellcheck disable=SC2016 # the inner shell expands it
operator sh -c 'n=0; until [ -e enough ]; do
  n=$((n + 1)); foxmq pub -q 1 -r -u alice -P secret -m $n counted/$n 2>/dev/null && echo $n >>acknowledged; sleep 0.3
done' &
publisher=$!
serves

echo "a permission and a renewal each take one command, and restart nothing"
before=$(pids)
quietly operator foxmq user add -O site/common/users.toml bob secret
printf '[permissions.bob]\ntopic = [{ filter = "door", allowed = ["publish"] }]\n' >>"$work/site/common/permissions.toml"
operator foxmq deploy site
for i in 2 3 4 5 6; do operator foxmq pub -h "$net.$i" -q 1 -u bob -P secret -m open door; done

operator sed -i 's/^days = .*/days = 5/' site/setup.toml
operator rm "site/hosts/$net.5/tls.pem"
operator foxmq deploy site
serves_its_file() {
  [ "$(on 5 sh -c "openssl s_client -connect $1:8883 </dev/null 2>/dev/null | openssl x509")" = \
    "$(on 5 openssl x509 -in "site/hosts/$1/tls.pem")" ] || fail "$1 serves another certificate"
}
serves_its_file "$net.5"

# Each run renews a certificate that is in its last week.
old=$(on 3 cat /etc/foxmq/tls.pem)
operator sed -i 's/^days = .*/days = 400/' site/setup.toml
quietly operator foxmq deploy site
[ "$(on 3 cat /etc/foxmq/tls.pem)" != "$old" ] || fail "the certificate was not renewed"
serves_its_file "$net.5"

quietly operator foxmq setup site --new-token "$net.3"
quietly operator foxmq deploy site
quietly operator foxmq members --admin "$net.3"
[ "$(pids)" = "$before" ] || fail "a node was restarted"

echo "a setting takes one command"
edit foxmq.toml 'max-connections = 5000'
operator foxmq deploy site
[ -z "$(printf '%s\n' "$before" "$(pids)" | sort | uniq -d)" ] || fail "a node was not restarted"
serves

echo "the check on the host has the unit's variables, and stops before any change"
before=$(pids)
# shellcheck disable=SC2016 # the inner shell expands it
on 2 sh -ec 'mkdir /etc/systemd/system/foxmq.service.d; cd /etc/systemd/system/foxmq.service.d
  echo "FOXMQ_LINGER=a while" >wrong.env
  printf "[Service]\nEnvironmentFile=-$PWD/*.env\n" >wrong.conf; systemctl daemon-reload'
edit foxmq.toml 'max-memory = "900MiB"'
refused "$net.4: foxmq check" operator foxmq deploy site
said FOXMQ_LINGER
[ "$(pids)" = "$before" ] || fail "a node was restarted"
revert foxmq.toml
on 2 rm -r /etc/systemd/system/foxmq.service.d
on 2 systemctl daemon-reload

echo "a setting with which a node does not start is taken back, with the right that went with it"
edit foxmq.toml 'mqtts-addr = "0.0.0.0:22"'
operator sed -i '/permissions.bob/,$d' site/common/permissions.toml
refused 'ready with its earlier files' operator foxmq deploy site
said 'permissions.bob.*door'
cat "$work/log"
healthy 0 1 2 3 4
serves
revert foxmq.toml
quietly operator foxmq deploy site

echo "a host that is down holds up restarts, and is started when it is back"
on 1 systemctl stop foxmq ssh
edit foxmq.toml 'max-memory = "900MiB"'
refused '--allow-outage' operator foxmq deploy site
said "$net.3 was left out"
serves
on 1 systemctl start ssh
operator foxmq deploy site
serves

echo "a deploy that is killed during a restart is run again"
revert foxmq.toml
# shellcheck disable=SC2016 # the inner shell expands it
operator sh -c 'foxmq deploy site >killed 2>&1 & echo $! >pid; wait' &
eventually grep -q "$net.3: restarting" "$work/killed"
operator sh -c "kill -9 $(cat "$work/pid")"
operator foxmq deploy site
for i in 0 1 2 3 4; do ! on $i grep -q max-memory /etc/foxmq/foxmq.toml || fail "node $i has the old setting"; done
serves

echo "an edit on a host stops it; a copy by hand does not"
on 2 sh -c 'echo "# mine" >>/etc/foxmq/permissions.toml'
refused "--overwrite $net.4" operator foxmq deploy site
quietly operator foxmq deploy site --overwrite "$net.4"

edit foxmq.toml 'max-memory = "800MiB"'
quietly operator foxmq setup site "$net.2" --name "$name-0"
on 5 chown -R 501 site/hosts # as on a Mac
operator rsync -a "site/hosts/$net.2/" "root@$net.2:/etc/foxmq"
operator ssh "root@$net.2" systemctl try-reload-or-restart foxmq
eventually publish -h "$name-0" -r state
on 0 rm /etc/foxmq/.deployed
edit permissions.toml '# later'
quietly operator foxmq deploy site
said "$net.2: send permissions.toml; restart for max-memory"

echo "a wiped member gets its key when asked"
on 1 sh -ec 'systemctl stop foxmq; find /etc/foxmq /var/lib/foxmq -mindepth 1 -delete'
refused "--send-key $net.3" operator foxmq deploy site
operator foxmq deploy site --send-key "$net.3"
serves

echo "nothing that was acknowledged is lost"
touch "$work/enough"
wait $publisher
for i in 3 6; do
  operator foxmq sub -h "$net.$i" -u alice -P secret -W 10 'counted/#' >"$work/received" 2>/dev/null || true # it ends by its time limit
  ! grep -vxFf "$work/received" "$work/acknowledged" || fail "$net.$i lacks these messages"
done
echo "$(acknowledged) messages"
