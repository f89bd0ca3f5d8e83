# shellcheck shell=bash

copy_address_book() { cp /tmp/foxmq-dev-*/address-book.toml .; }

dev
