# shellcheck shell=bash

# fail_three_times makes a dead letter: the message is too large for the worker, so each attempt to deliver it fails.
fail_three_times() {
  foxmq pub uploads/8 broken.png -q 1 -D publish user-property padding "$(printf '%0500d' 0)"
  mosquitto_sub -V 5 -t "\$queue/thumbnails" -q 1 -D connect maximum-packet-size 200 &
  eventually has_dead_letter
  kill $!
}

has_dead_letter() { foxmq queue list | awk '$1 == "thumbnails" && $7 == 1 { found = 1 } END { exit !found }'; }

await_truck() { eventually is_connected truck-7; }

foxmq user add dispatcher secret
foxmq run --allow-anonymous-login &
ready
