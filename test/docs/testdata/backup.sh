# shellcheck shell=bash
. /run/testdata/lib/node.sh

new_machine() {
  mv foxmq.d old.d
  foxmq address-book from-list 127.0.0.1:19794
}
