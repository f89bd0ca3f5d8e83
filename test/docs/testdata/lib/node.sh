# shellcheck shell=bash
# A cluster of one member in foxmq.d, which a page can stop and start.

start_node() {
  foxmq run --allow-anonymous-login >>node.log 2>&1 &
  node=$!
  ready
}

stop_node() {
  kill "$node"
  wait "$node"
}

restart_node() {
  stop_node
  start_node
}

foxmq address-book from-list 127.0.0.1:19793
start_node
