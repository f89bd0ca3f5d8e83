# shellcheck shell=bash

# connect_display returns when the client display has subscribed at another node: it has then received the retained message.
connect_display() {
  foxmq pub hello hello --retain -q 1
  foxmq sub -p 1885 -i display -q 1 'sensors/#' hello >display.out &
  eventually test -s display.out
}

await_trace() { eventually is_tracing; }

is_tracing() { curl -s -H "Authorization: Bearer $(foxmq token show)" 127.0.0.1:9883/v1/traces | grep -q sensors/; }

dev
