# shellcheck shell=bash
dev
