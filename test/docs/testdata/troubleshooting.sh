# shellcheck shell=bash
. /run/testdata/lib/node.sh

retain_old_messages() {
  foxmq pub old/1 on --retain -q 1
  foxmq pub 'old/with space' on --retain -q 1
}

none_is_retained() { test -z "$(foxmq retained list '#')"; }

# start_three_of_four replaces the node with a new cluster that waits for its fourth member.
start_three_of_four() {
  local i
  stop_node
  mv foxmq.d single.d
  foxmq address-book from-range 127.0.0.1 19793 19796
  for i in 0 1 2; do
    foxmq run -f foxmq.d/key_$i.pem --cluster-addr 127.0.0.1:$((19793 + i)) --mqtt-addr 127.0.0.1:$((1883 + i)) \
      --admin-addr 127.0.0.1:$((9883 + i)) >>four.log 2>&1 &
    three+=($!)
  done
}

three_become_ready() {
  ready 127.0.0.1:{9883..9885}
  kill "${three[@]}"
  wait "${three[@]}"
  rm -r foxmq.d
  mv single.d foxmq.d
  start_node
}
