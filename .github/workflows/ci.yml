# Runs .ci/run on GitHub. All checks are in that script, so that they are the same on every machine.
name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the upgrade tests build earlier releases, and skip without their commits
          persist-credentials: false

      # go.mod names the oldest patch release that builds FoxMQ. The tools and the check for
      # vulnerabilities need a later one, so the patch number is dropped.
      - name: Read the Go version
        id: go
        run: sed -nE 's/^go ([0-9]+\.[0-9]+).*/version=\1/p' go.mod >>"$GITHUB_OUTPUT"

      - uses: actions/setup-go@v6
        with:
          go-version: ${{ steps.go.outputs.version }}
          check-latest: true
          cache: false # it would save the runner's caches, and the tests use root's

      # The script needs root for apt and network namespaces. Root gets its own copy of the clone:
      # git distrusts another user's, and in a user namespace root cannot enter the runner's home.
      - name: Copy the clone for root
        run: sudo cp -R "$GITHUB_WORKSPACE" /srv/foxmq

      - name: Run .ci/run
        run: sudo -H env "PATH=$PATH" /srv/foxmq/.ci/run # sudo's own PATH lacks this Go
