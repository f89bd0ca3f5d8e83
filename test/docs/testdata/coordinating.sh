# shellcheck shell=bash

dev
