#!/bin/sh
# Says what `make test-system` leaves out on this machine. With the argument "needs" it only prints the Debian packages that are missing,
# and with "clients" only those that test/clients needs.

# want PACKAGES TEST...
want() {
  packages=$1
  shift
  "$@" >/dev/null 2>&1 || missing="$missing $packages"
}

missing=
want 'python3 python3-paho-mqtt' /usr/bin/python3 -c 'import paho.mqtt'
for module in pip setuptools wheel; do
  want python3-$module test -d /usr/lib/python3/dist-packages/$module
done
want 'nodejs node-mqtt' test -d /usr/share/nodejs/mqtt
want node-ws test -d /usr/share/nodejs/ws
want npm command -v npm
want git command -v git

if [ "${1:-}" = clients ]; then
  echo "$missing"
  exit
fi

want mosquitto-clients command -v mosquitto_pub
want mosquitto test -x /usr/sbin/mosquitto
want python3-cryptography /usr/bin/python3 -c 'import cryptography'
want openssl command -v openssl
want 'gcc libc6-dev' command -v gcc # for the race detector
want libbearssl-dev test -f /usr/include/bearssl/bearssl.h
want libmbedtls-dev test -f /usr/include/mbedtls/ssl.h
want 'chromium fonts-inter fonts-dejavu-core' command -v chromium
want esbuild command -v esbuild
want postgresql ls /usr/lib/postgresql/*/bin/initdb
want 'mariadb-server-core mariadb-client-core' test -x /usr/sbin/mariadbd
want mariadb-client command -v mariadb-dump
want redis-server test -x /usr/bin/redis-server
want nginx-light test -x /usr/sbin/nginx
want haproxy test -x /usr/sbin/haproxy
want kcat command -v kcat
want curl command -v curl
want rsync command -v rsync
want jq command -v jq
want iproute2 command -v ip
want prometheus command -v promtool
want rpm command -v rpm

if [ "${1:-}" = needs ]; then
  echo "$missing"
  exit
fi
[ -z "$missing" ] || echo "left out: the tests that need these Debian packages:$missing"
unshare --user --map-root-user true 2>/dev/null || echo "left out: the commands of the manual, which need Linux with user namespaces"
grep '^[0-9]' test/kit/cluster/releases.txt | while read -r release commit; do
  git cat-file -e "$commit^{commit}" 2>/dev/null ||
    echo "left out: the tests against $release, which this clone lacks; \`git fetch --unshallow\` brings it"
done
