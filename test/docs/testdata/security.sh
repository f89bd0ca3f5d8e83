# shellcheck shell=bash

start_node() {
  foxmq run &
  ready
}

# connect_sensor returns when the client sensor-8 is connected: it has then received the retained message.
connect_sensor() {
  foxmq pub -u bob -P secret hello hello --retain -q 1
  foxmq sub -u bob -P secret -i sensor-8 -c -x 1h hello >sensor.out &
  eventually test -s sensor.out
}

foxmq user add bob secret
