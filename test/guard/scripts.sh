#!/bin/sh
# Lints the Python and JavaScript files, and checks their types outside tests. Files that are older than this check are left
# as they are. With the argument "needs" it only prints the Debian packages that it needs and that are missing.
set -eu

older='
examples/verify_receipt.py
internal/admin/web/static/console.js
internal/admin/web/static/graph.js
internal/admin/web/static/pages.js
internal/admin/web/static/scene.js
test/interop/testdata/agent.py
test/interop/testdata/node_client.js
test/interop/testdata/paho_certificate.py
test/interop/testdata/paho_client.py
test/interop/testdata/paho_properties.py
'

# newer prints the files that match a pattern and are not among the older ones.
newer() {
  find . -type d \( -name '.?*' -o -name bin -o -name build -o -name dist -o -name node_modules \) -prune -o -type f -print | sed 's|^\./||' |
    grep -E "$1" | grep -vxF "$older" || true
}

# check runs a program on some files: check FILES DEBIAN-PACKAGE PROGRAM ARGUMENT...
check() {
  files=$1
  package=$2
  shift 2
  if [ -z "$files" ]; then
    return
  elif [ "$mode" = needs ]; then
    command -v "$1" >/dev/null || echo "$package"
  elif command -v "$1" >/dev/null; then
    printf '%s\n' "$files" | tr '\n' '\0' | xargs -0 "$@"
  else
    echo "$1 is missing; on Debian: apt-get install $package" >&2
    exit 1
  fi
}

mode=${1:-}
python=$(newer '\.py$')
check "$python" flake8 flake8 --max-line-length 140
check "$(echo "$python" | grep -vE '^test/|/tests/|/testdata/' || true)" mypy mypy --strict --ignore-missing-imports --cache-dir /dev/null
export NODE_PATH=/usr/share/nodejs # where Debian has eslint's modules; a Node.js from elsewhere does not look there
check "$(newer '\.[cm]?js$')" eslint eslint --format unix --no-eslintrc --config test/guard/eslint.json
# A browser runs all but four files of the JavaScript package.
check "$(newer '^clients/javascript/src/.*\.js$' | grep -vE '/(network|platform|socket|thread)\.js$')" eslint \
  eslint --format unix --no-eslintrc --config test/guard/eslint.json \
  --rule '{"no-restricted-globals": [2, "Buffer", "process", "setImmediate"], "no-restricted-modules": [2, {"patterns": ["node:*"]}]}'
check clients/javascript/tsconfig.json node-typescript tsc --project
check examples/browser/tsconfig.json node-typescript tsc --project
