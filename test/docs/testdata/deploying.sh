# shellcheck shell=bash
. /run/testdata/lib/site.sh
service_machines a b c d e f g
echo '192.0.2.2 mqtt.example.org' >>/etc/hosts

# reach HOST...: the clients of Mosquitto and Paho get the page's message from each host.
reach() {
  local h
  for h in "$@"; do
    eventually mosquitto_sub -h "$h" -p 8883 --cafile site/ca.crt -u alice -P secret -C 1 -W 10 -t demo/hello
  done

  /usr/bin/python3 -c 'import paho' || return 0
  /usr/bin/python3 - "$@" <<'END'
import sys
from paho.mqtt import subscribe

for host in sys.argv[1:]:
    login = {"username": "alice", "password": "secret"}
    message = subscribe.simple("demo/hello", hostname=host, port=8883, auth=login, tls={"ca_certs": "site/ca.crt"})
    assert message.payload == b"it works", host
END
}

serves_its_file() {
  [ "$(openssl s_client -connect "$1:8883" </dev/null | openssl x509)" = "$(openssl x509 -in "site/hosts/$1/tls.pem")" ]
}

# open_port and close_port edit the site's setting. The nodes close the port again when they start afresh.
open_port() { sed -i "s/^mqtt-addr = .*/$(cat foxmq.d/foxmq.toml)/" site/common/foxmq.toml; }

close_port() {
  mosquitto_sub -h d -p 1884 -u alice -P secret -C 1 -W 10 -t demo/hello
  sed -i 's/^mqtt-addr = .*/mqtt-addr = "off"/' site/common/foxmq.toml
}

# store_alone runs a single node until it has a data directory.
store_alone() {
  foxmq run &
  eventually test -f foxmq.d/data/0/state.db
  kill $!
  wait $! || true
}

# begin_again checks that the cluster has forgotten its user, and repeats the page's first steps.
begin_again() {
  refused 'refused' foxmq pub -u alice -P secret -q 1 demo/hello forgotten
  foxmq user add --cluster alice secret
  foxmq user permit --cluster alice 'all demo/#'
  foxmq pub -u alice -P secret -q 1 -r demo/hello 'it works'
}

new_directory() { cd "$(mktemp -d)" || return; }

clear_hosts() {
  stop g
  clear_services a b c d e f
}

paste_token() {
  TOKEN=$(ssh a foxmq invite --token-only)
  export TOKEN
}

# try_site goes on with the page's cluster, as docs/reference/setup.md describes.
try_site() {
  local h
  reach a b c d e f mqtt.example.org
  test -f site/delivered/a/key_0.pem
  test ! -e site/hosts/a/key_0.pem

  echo 'the cluster is closed, and no host speaks for another'
  refused 'refused' mosquitto_pub -h a -t demo/hello -m plain
  refused 'authori' foxmq pub -q 1 demo/hello anonymous
  refused 'authori' foxmq pub -u alice -P secret -q 1 elsewhere denied
  for h in b e; do
    refused 401 curl -fsS --cacert site/ca.crt -H "Authorization: Bearer $(cat "site/hosts/$h/admin-token")" https://a:9883/v1/members
    refused 'name' curl -sS --cacert site/ca.crt --connect-to "a:9883:$h:9883" https://a:9883/healthz
  done
  refused 'name' curl -sS --cacert site/ca.crt --connect-to ::e: https://mqtt.example.org:9883/healthz

  echo 'nodes take renewed certificates while they run'
  foxmq setup site --days 400 | grep 'changed hosts: a b c d e f'
  foxmq deploy site
  for h in a b c d e f; do serves_its_file "$h"; done
  reach a b c d e f

  echo 'commands work without the first host'
  stop a
  foxmq user permit --cluster alice 'all demo/#' 'all more/#'
  foxmq pub -u alice -P secret -q 1 -r more/hello again
  foxmq sub -u alice -P secret -C 1 more/hello
  foxmq health

  echo 'another host takes its place, without the package'
  change_members --member g --remove a
  deploy g
  start g
  eventually has_list 2 4
  reach g
  refused 'no address book' foxmq check site/hosts/b
}
