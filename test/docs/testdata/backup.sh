# shellcheck shell=bash
. /run/testdata/lib/node.sh
. /run/testdata/lib/site.sh

new_site() {
  service_machines a
  foxmq setup site a
}

new_machine() {
  mv foxmq.d old.d
  foxmq address-book from-list 127.0.0.1:19794
}

as_service() {
  mkdir -p /etc/foxmq /var/lib/foxmq
  cp foxmq.d/address-book.toml foxmq.d/key_0.pem /etc/foxmq
}
