# Runs .ci/run on GitHub. All checks are in that script, so that they are the same on every machine.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  ci:
    name: ${{ matrix.target }}
    strategy:
      fail-fast: false
      matrix:
        # The two halves of `make test-long` run each night, and on request.
        target: >-
          ${{ fromJSON((github.event_name == 'push' || github.event_name == 'pull_request')
          && '["check", "test", "test-system", "test-race", "test-docker"]'
          || '["test-soaks", "fuzz"]') }}
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ (matrix.target == 'test-soaks' || matrix.target == 'fuzz') && 360 || 120 }}
    env:
      CACHE: /var/tmp/foxmq-cache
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
        id: setup
        with:
          go-version: ${{ steps.go.outputs.version }}
          check-latest: true
          cache: false # it would keep one cache for all targets, which compile different things

      # Modules, compiled packages and the programs of earlier releases. A cache is never updated, so
      # the key names all that makes it stale.
      - uses: actions/cache@v5
        with:
          path: ${{ env.CACHE }}
          key: >-
            ${{ matrix.target }}-go${{ steps.setup.outputs.go-version }}-${{
            hashFiles('**/go.sum', '.ci/run', 'Makefile', 'test/kit/cluster/releases.txt') }}

      # The script needs root for apt and network namespaces. Root gets its own copy of the clone:
      # git distrusts another user's, and in a user namespace root cannot enter the runner's home.
      - name: Hand the clone and the cache to root
        run: |
          sudo cp -R "$GITHUB_WORKSPACE" /srv/foxmq
          sudo mkdir -p "$CACHE"
          sudo chown -R root: "$CACHE"

      # sudo's own PATH lacks this Go. With CI set, a test fails if its program is missing.
      - name: Run .ci/run
        run: >-
          sudo -H env "PATH=$PATH" CI=true "XDG_CACHE_HOME=$CACHE" "GOMODCACHE=$CACHE/modules"
          /srv/foxmq/.ci/run ${{ matrix.target }}

      - name: Hand the cache back, to be saved
        run: |
          sudo chown -R "$USER:" "$CACHE"
          chmod -R u+w "$CACHE"
