# shellcheck shell=bash

# issue_certificate stands in for Let's Encrypt.
issue_certificate() {
  local dir=/etc/letsencrypt/live/mqtt.example.org
  mkdir -p $dir
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90 -subj /CN=mqtt.example.org \
    -keyout $dir/privkey.pem -out $dir/fullchain.pem
}
