# shellcheck shell=bash
. /run/testdata/lib/site.sh
service_machines a b c d

# Each host's service runs a file of its own, which stands for an older program.
sed -i 's|/run/bin/foxmq run|/usr/local/bin/foxmq run|' /run/testdata/lib/systemctl.sh
printf '#!/bin/sh\nexec /run/bin/foxmq "$@"\n' >/run/older
for h in a b c d; do ssh $h install /run/older /usr/local/bin/foxmq; done
foxmq setup site a b c d
foxmq deploy site

# The sandbox cannot install a package. The command goes by the content, and test/install has a real one.
ln -s /run/bin/foxmq foxmq.deb

is_upgraded() {
  local h
  for h in a b c d; do ssh $h cmp /run/bin/foxmq /usr/local/bin/foxmq; done
  foxmq restore --check site/backups/*.backup
  clear_services a b c d
}

undo_drain() {
  foxmq drain --undo
  ready
}

. /run/testdata/lib/node.sh
