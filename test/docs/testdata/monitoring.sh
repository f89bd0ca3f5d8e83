# shellcheck shell=bash
. /run/testdata/lib/node.sh
echo '127.0.0.1 a' >>/etc/hosts
