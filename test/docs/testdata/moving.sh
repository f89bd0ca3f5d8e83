# shellcheck shell=bash

start_node() {
  foxmq run --mqtt-addr 127.0.0.1:1883 &
  ready
}

mkdir -p /etc/mosquitto
mount -t tmpfs tmpfs /etc/mosquitto
printf 'listener 1884 127.0.0.1\nallow_anonymous true\nuser root\n' >/etc/mosquitto/mosquitto.conf
/usr/sbin/mosquitto -c /etc/mosquitto/mosquitto.conf &
eventually mosquitto_pub -p 1884 -r -q 1 -t door -m open
