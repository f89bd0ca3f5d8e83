#!/bin/sh
# Four containers from docker-compose.yml. Each node in turn is stopped in a fresh cluster; publish and subscribe
# must go on working through the other three. Needs docker, docker compose (1.29 or later), mosquitto-clients,
# curl, and the image foxmq:latest (make image).
set -eu
cd "$(dirname "$0")/../.."
work=$(mktemp -d)
cp docker-compose.yml "$work"/
cd "$work"
export COMPOSE_PROJECT_NAME=foxmqtest$$

# Before version 2, Compose is a program of its own.
if ! docker compose version >/dev/null 2>&1; then
  docker() { if [ "$1" = compose ]; then shift; docker-compose "$@"; else command docker "$@"; fi; }
fi

cleanup() {
  docker compose down -v -t 2 >/dev/null 2>&1 || true
  remove_single
  rm -rf "$work"
}
single=
remove_single() { [ -z "$single" ] || { docker rm -f "$single" && docker volume rm broker; } >/dev/null; single=; }
trap cleanup EXIT INT TERM

# The single node of docs/deploying.md. Its volume is removed afterwards, so it must not be somebody else's.
if docker volume inspect broker >/dev/null 2>&1; then echo "this test needs the volume name broker, which is in use"; exit 1; fi
single=$(docker run -d --name broker -p 1883:1883 -v broker:/foxmq.d foxmq)
docker exec broker /foxmq user add alice secret
tries=0
until mosquitto_pub -h 127.0.0.1 -u alice -P secret -q 1 -t docker -m single 2>/dev/null; do
  tries=$((tries + 1))
  if [ $tries -gt 30 ]; then echo "the single node does not admit its user"; docker logs --tail 40 broker; exit 1; fi
  sleep 1
done
remove_single
echo "a single node admits its user"

mkdir foxmq.d
docker run --rm -v "$PWD/foxmq.d:/foxmq.d" foxmq address-book from-list -O /foxmq.d 172.28.19.2:19793 172.28.19.3:19793 172.28.19.4:19793 172.28.19.5:19793

healthy() {
  for node in "$@"; do
    tries=0
    until [ "$(docker inspect -f '{{.State.Health.Status}}' "$(docker compose ps -q "node$node")")" = healthy ]; do
      tries=$((tries + 1))
      if [ $tries -gt 60 ]; then echo "node$node is not healthy"; docker compose logs --tail 40; exit 1; fi
      sleep 1
    done
  done
}

code() { curl -s --noproxy 127.0.0.1 -o /dev/null -w '%{http_code}' "$@" || true; }

# Each node's pages are published, and take the one token that was made for this cluster.
pages() {
  token=$(docker compose exec -T node0 /foxmq token show)
  for port in 9883 9884 9885 9886; do
    url=http://127.0.0.1:$port
    got="$(code "$url/login") $(code "$url/status") $(code "$url/status" -H "Authorization: Bearer $token")"
    if [ "$got" != "200 401 200" ]; then echo "port $port: login, status without and with the token answer $got"; exit 1; fi
  done
}

for stopped in 0 1 2 3; do
  docker compose up -d >/dev/null 2>&1
  healthy 0 1 2 3
  pages
  docker compose stop -t 5 "node$stopped" >/dev/null 2>&1
  others=$(for i in 0 1 2 3; do [ $i = $stopped ] || printf '%s ' $i; done)
  for from in $others; do
    for to in $others; do
      # Retained, so that it does not matter which of the two comes first.
      mosquitto_pub -h 127.0.0.1 -p $((1883 + from)) -q 2 -r -t "docker/$from/$to" -m "from $from to $to"
      got=$(mosquitto_sub -h 127.0.0.1 -p $((1883 + to)) -q 2 -C 1 -W 30 -t "docker/$from/$to")
      if [ "$got" != "from $from to $to" ]; then echo "node$stopped stopped: $from to $to got '$got'"; exit 1; fi
    done
  done
  docker compose down -v -t 2 >/dev/null 2>&1
  echo "node$stopped stopped: publish and subscribe work on nodes $others"
done
