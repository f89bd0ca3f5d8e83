# shellcheck shell=bash

dev

# reach_deadline: makes the auction's timer fire now, so that the page need not wait for it.
reach_deadline() {
  # Neither an equal bid nor one that imitates a line of output may win.
  foxmq pub lot/7/bid/adam 45 --first
  foxmq pub lot/7/bid/eve $'1\n1.0 now lot/7/bid/eve 99' --first

  foxmq pub lot/7/state shut --retain --delay 1ms --timer lot-7 -i seller
  eventually is_shut
}

is_shut() { [ "$(foxmq get lot/7/state)" = shut ]; }

# shut_when_watched: shuts the draw once the page has subscribed to it, so that it need not wait for the timer.
# shellcheck disable=SC2154 # the page sets lot
shut_when_watched() {
  (eventually is_watched "$lot/state" && foxmq pub "$lot/state" shut --retain -q 1) &
}

is_watched() { curl -fsS -H "Authorization: Bearer $(foxmq token show)" 127.0.0.1:9883/v1/subscriptions | grep -F "\"$1\""; }
