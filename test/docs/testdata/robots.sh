# shellcheck shell=bash
. /run/testdata/lib/site.sh
named_machines a b c d robot-7
radio=to$(cat /run/machines/192.0.2.5)

foxmq setup site a b c d
deploy a b c d
start a b c d
for h in a b c d; do eventually ssh "$h" foxmq health; done
(
  # shellcheck source=/dev/null
  . site/env
  echo secret | foxmq user add --cluster control
  foxmq user permit --cluster control 'all #'
)

control() { foxmq "$1" -u control -P secret -q 1 "${@:2}"; }
state_is() { [ "$(control sub -C 1 -W 5 fleet/robot-7/state)" = "$1" ]; }
on_board() { ssh robot-7 foxmq pub -q 1 "$@"; }

# Without its place in the switch, the robot's link stays up and drops every packet.
leave_range() { ip link set "$radio" nomaster; }
enter_range() { ip link set "$radio" master lan; }

start_programs() {
  ssh robot-7 "foxmq sub -i drive -c -x 1h -q 1 -E 'orders/#' 'board/#' pose"
  ssh robot-7 "exec foxmq sub -i drive -c -x 1h -q 1 'orders/#' 'board/#' pose" >board.log &
  control sub 'fleet/#' >fleet.log &
  eventually grep -x online fleet.log
}

# pose_arrives NAME publishes a pose, and succeeds if one with that name has reached the cluster.
pose_arrives() {
  on_board pose "$1"
  grep -x "$1" fleet.log
}

# while_away NAME SECONDS: both sides go on publishing, and then the robot returns.
while_away() {
  on_board pose "old-$1"
  on_board reports/done "report-$1"
  on_board board/bumper "bump-$1"
  control pub orders/robot-7/goto "early-$1"
  eventually grep -x "bump-$1" board.log
  eventually grep -x "old-$1" board.log

  sleep "$2"
  eventually state_is offline
  control pub orders/robot-7/goto "late-$1"

  enter_range
  eventually grep -x "late-$1" board.log
  grep -x "early-$1" board.log
  eventually grep -x "report-$1" fleet.log
  eventually pose_arrives "new-$1"
  eventually state_is online
}

leave_and_return() {
  local away=3
  if [ -n "$FOXMQ_LONG" ]; then away=60; fi
  eventually grep -x dock-3 board.log
  eventually pose_arrives first

  echo 'an outage that is shorter than the keep alive leaves no pose in the socket'
  leave_range
  on_board pose old-buffered
  sleep 3
  enter_range
  eventually pose_arrives second

  echo 'the robot is away'
  leave_range
  while_away trip $away

  echo 'it stops, and boots out of range'
  stop robot-7
  eventually state_is offline
  leave_range
  start robot-7
  eventually ssh robot-7 foxmq health
  while_away boot 3

  if grep old- fleet.log; then return 1; fi
}
