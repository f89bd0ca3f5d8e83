# shellcheck shell=bash
await_cluster() { ready 127.0.0.1:{9883..9886}; }
