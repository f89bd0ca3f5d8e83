#!/bin/sh
# make bench OF=NAME ARGS='...'. docs/internals/benchmarks.md says what each measurement does.
set -eu
go=${GO:-go} of=$1
shift

# speed runs a test of this folder.
speed() {
  name=$1 program=$PWD/bin/$2
  shift 2
  "$go" test -C test/speed -exec "${within:-}" -timeout 0 -figures -foxmq "$program" -run "^$name\$" "$@"
}

verbose() { "$go" test -count=1 -v -timeout 0 "$@"; }
tables() { verbose "$@" | grep -E '^ *(\||---|FAIL)|_test.go'; }

case $of in
'') bin/foxmq bench "$@" ;;
everyday) ## one node beside Mochi and Mosquitto: 1 or 20 messages under way, devices, visits, a home; 5 minutes
  CGO_ENABLED=0 "$go" build -C test/speed/peers -trimpath -o "$PWD/bin/" ./mochi
  speed TestEveryday foxmq "$@" ;;
everyday-cluster) ## such loads on four nodes beside three NATS servers, on hosts 0.7 to 5 ms apart; 5 minutes
  CGO_ENABLED=0 "$go" build -C test/speed/peers -trimpath -o "$PWD/bin/" tool
  within='unshare --map-root-user --net'
  speed TestEverydayCluster foxmq "$@" ;;
hosts) ## 1, 4 and 7 nodes in network namespaces of their own, beside Mosquitto: latency, throughput, cost of a message; 5 minutes
  within='unshare --map-root-user --net'
  speed TestHosts foxmq "$@" ;;
networks) ## 4 and 7 nodes beside three NATS servers, on hosts with delay, jitter, loss or a thin link: speed, bytes, packets; 18 minutes
  CGO_ENABLED=0 "$go" build -C test/speed/peers -trimpath -o "$PWD/bin/" tool
  within='unshare --map-root-user --net'
  speed TestNetworks foxmq "$@" ;;
telemetry) ## QoS 0 on ordered and unordered topics beside three NATS servers, at 4 and 8 nodes, and one bare link; 12 minutes
  CGO_ENABLED=0 "$go" build -C test/speed/peers -trimpath -o "$PWD/bin/" tool
  within='unshare --map-root-user --net' build=foxmq
  case " $* " in *' -profiles '*)
    build=foxmq-profile
    CGO_ENABLED=0 "$go" build -trimpath -tags profile -o bin/foxmq-profile ./cmd/foxmq ;;
  esac
  speed TestTelemetry "$build" "$@" ;;
agreement) ## conditional writes, transfers and the handover of a lock on hosts 5 ms apart, beside etcd; 4 minutes
  within='unshare --map-root-user --net'
  speed TestAgreement foxmq "$@" ;;
trust) ## the throughput of four nodes on hosts of their own, with ten scopes in trust.toml and without; 1 minute
  within='unshare --map-root-user --net'
  speed TestTrust foxmq "$@" ;;
memory) ## a node's memory for each connection, offline session and retained message; 1 minute
  speed TestMemory foxmq "$@" ;;
capacity) ## 5 million messages in one session, and 500,000 sessions, beside a tenth of each; needs 16 GiB; 15 minutes
  speed TestCapacity foxmq "$@" ;;
small) ## how many of those fit into a node of 256 MiB; 1 minute
  speed TestSmallNode foxmq "$@" ;;
backlog) ## 5 GB for one session on a node of 256 MiB, through the history, beside a tenth; needs 8 GiB of disk; 3 minutes
  speed TestBacklog foxmq "$@" ;;
endurance) ## whether memory, goroutines, files and disk of four nodes stay level at half load; 1 hour
  speed TestEndurance foxmq "$@" ;;
peers) ## one and four nodes beside Mosquitto, Mochi and three NATS servers; 6 minutes
  CGO_ENABLED=0 "$go" build -C test/speed/peers -trimpath -o "$PWD/bin/" ./mochi tool
  speed TestPeers foxmq "$@" ;;
versions) ## the workloads of plain `make bench` beside release 0.1.0; 4 minutes
  speed TestVersions foxmq "$@" ;;
release) ## four nodes beside those of that release: 40 ms apart, who comes first, silence; 3 minutes
  speed TestRelease foxmq "$@" ;;
sessions) ## persistent sessions with a million retained messages, asleep, and with 10 million deliveries; 2 minutes
  speed TestSessions foxmq "$@" ;;
fleet) ## how soon 15,000 devices are back after a restart, beside Mosquitto; 2 minutes
  speed TestFleet foxmq "$@" ;;
followers) ## 4 members and 16 followers with 200,000 connections: memory, a broadcast, a kill, traffic; needs 20 GiB; 5 minutes
  within='unshare --map-root-user --net'
  speed TestFollowers foxmq "$@" ;;
python) ## the writes of one thread or task of the Python package beside plain Paho: rate and processor time; 1 minute
  speed TestPython foxmq "$@" ;;
profile) ## where a message's time goes, stage by stage; the profiles go to bin/; 1 minute
  CGO_ENABLED=0 "$go" build -trimpath -tags profile -o bin/foxmq-profile ./cmd/foxmq
  speed TestProfile foxmq-profile "$@" ;;
history) ## 20 readers in 10 million messages while nodes are killed, and what they cost live subscribers; 1 hour
  verbose ./test/history -run 'TwentyReaders|LiveLatency' -full "$@" ;;
failover) ## how long ordering pauses when one of four nodes is killed
  FOXMQ_FAILOVER=24 verbose ./test/e2e -run TestKill "$@" | grep -E 'paused|^(---|ok|FAIL)' ;;
members) ## the pauses that subscribers see in 100 changes of members
  verbose ./test/members -run '^TestSwitchesUnderLoad$' -switches 100 "$@" ;;
bridges) ## 100,000 messages each way through each kind of bridge under faults, an hour's backlog, and the rates to Kafka and SQL
  verbose ./test/bridges -full "$@" ;;
backup) ## what clients feel while a backup of 1,000,000 retained messages and 100,000 sessions is written
  tables ./test/restore -run '^TestFigures$' -figures "$@" ;;
api) ## what lists and pages cost with 100,000 clients
  tables ./test/api -run '^TestFigures$' -figures "$@" ;;
abuse) ## what a good client feels of attacks and large messages, and the memory of idle connections
  tables ./test/abuse -run 'TestFigures|TestPayloads|TestIdleMemory' -figures "$@" ;;
sim-latency) ## how long ordering takes in simulated clusters of all sizes
  tables ./test/sim -run TestLatency -latency "$@" ;;
*)
  [ "$of" = list ] || echo "OF=$of is none of these:" >&2
  awk -F'[)] ## ' '/^[a-z-]+[)] ## /{printf "  %-17s %s\n", $1, $2}' "$0"
  [ "$of" = list ] ;;
esac
